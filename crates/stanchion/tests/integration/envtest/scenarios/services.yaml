# A single-stack cluster with its own ranges.
- start: --service-cluster-ip-range=10.96.0.0/16 --service-node-port-range=8000-8001
- {send: GET services/kubernetes, eventually: true, has: {spec: {clusterIP: 10.96.0.1}}}
- send: POST services
  body: {metadata: {name: old}, spec: {clusterIP: 10.96.0.021, ipFamilyPolicy: PreferDualStack, ports: &ports [{port: 80}]}}
  has: {spec: {ipFamilies: [IPv4]}}
- {send: POST services, body: {metadata: {name: x}, spec: {clusterIP: 10.96.0.21, ports: *ports}}, code: 422, text: already allocated}
- {send: POST services, body: {metadata: {name: x}, spec: {clusterIP: 10.0.0.9, ports: *ports}}, code: 422}
- {send: POST services, body: {metadata: {name: x}, spec: {ipFamilies: [IPv6], ports: *ports}}, code: 422, text: not configured}
- send: POST services
  body: {metadata: {name: x}, spec: {type: NodePort, ports: [{port: 80, nodePort: 30000}]}}
  code: 422
  text: The range of valid ports is 8000-8001
- {send: POST services, body: {metadata: {name: first}, spec: {type: NodePort, ports: [{port: 80, nodePort: 8001}]}}}
- {send: POST services, body: {metadata: {name: second}, spec: {type: NodePort, ports: *ports}}, has: {spec: {ports: [{nodePort: 8000}]}}}
- {send: POST services, body: {metadata: {name: x}, spec: {type: NodePort, ports: *ports}}, code: 500, text: range is full}

# The same data after an upgrade to dual-stack.
- start: --service-cluster-ip-range=10.96.0.0/16,fd00:96::/112 --service-node-port-range=8000-8001
- {send: GET /apis/networking.k8s.io/v1/servicecidrs/kubernetes, eventually: true, has: {spec: {cidrs: [10.96.0.0/16, "fd00:96::/112"]}}}
- {send: PATCH services/old, body: {metadata: {labels: {a: b}}}, has: {spec: {ipFamilies: [IPv4]}}}
- send: POST services
  body: {metadata: {name: both}, spec: {ipFamilyPolicy: PreferDualStack, ports: *ports}}
  eventually: true
  has: &dual {spec: {ipFamilies: [IPv4, IPv6], clusterIP: 10.96.*, clusterIPs: [10.96.*, "fd00:96::*"]}}
- {send: PATCH services/first, body: {spec: {ipFamilyPolicy: RequireDualStack}}, has: *dual}
- {send: PATCH services/first, body: {spec: {ipFamilyPolicy: SingleStack}}, has: {spec: {ipFamilies: [IPv4], clusterIPs: [10.96.*]}}}
- {send: PATCH services/both, body: {spec: {ipFamilies: [IPv4]}}, code: 422, text: to release the secondary IP family}
- {send: PUT services/both, body: {metadata: {name: both}, spec: {ports: *ports}}, has: *dual}
- send: POST services
  body: {metadata: {name: six}, spec: {ipFamilyPolicy: RequireDualStack, clusterIP: "fd00:96::a", ports: *ports}}
  has: {spec: {ipFamilies: [IPv6, IPv4], clusterIPs: ["fd00:96::a", 10.96.*]}}
- {send: "GET /apis/networking.k8s.io/v1/ipaddresses/fd00:96::a", has: {spec: {parentRef: {name: six}}}}
- {send: POST services, body: &again {metadata: {name: again}, spec: {clusterIP: "fd00:96::a", ports: *ports}}, code: 422, text: already allocated}
- {send: DELETE services/six}
- {send: POST services, body: *again, has: {spec: {ipFamilies: [IPv6], ipFamilyPolicy: SingleStack}}}
- send: POST services
  body: {metadata: {name: headless}, spec: {clusterIP: None, selector: {a: b}, ipFamilyPolicy: PreferDualStack}}
  has: {spec: {ipFamilies: [IPv4, IPv6], clusterIPs: [None]}}

# Another prefix is another cluster. Upstream would need an IPv6 address to advertise.
- {ours: true, start: "--etcd-prefix=/six --service-cluster-ip-range=fd00:6::/64"}
- {ours: true, send: GET services, has: {items: [{spec: {clusterIP: "fd00:6::1", ipFamilies: [IPv6]}}]}}
- {ours: true, send: POST services, body: {metadata: {name: a}, spec: {ports: *ports}}, has: {spec: {clusterIPs: ["fd00:6:*"]}}}
- {ours: true, send: POST services, body: {metadata: {name: x}, spec: {clusterIP: 10.0.0.9, ports: *ports}}, code: 422, text: IPv4 is not configured}

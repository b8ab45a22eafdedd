"""Comparisons with KubeVela's controller. They need PyYAML, and etcd and kube-apiserver on PATH."""

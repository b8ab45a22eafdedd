- openssl: genrsa -out rsa.key 2048
- openssl: rsa -in rsa.key -pubout -out rsa.pub
- openssl: ecparam -genkey -name secp384r1 -out ec.key
- {rejects: --service-account-max-token-expiration=10m, text: between 1 hour}
- start: >-
    --service-account-signing-key-file=rsa.key --service-account-key-file=rsa.key --service-account-issuer=https://old.test
    --service-account-max-token-expiration=2h --external-hostname=api.test:443
- {send: POST serviceaccounts, body: {metadata: {name: robot}}, eventually: true}
- send: POST serviceaccounts/robot/token
  body: {spec: {expirationSeconds: 9000}}
  has: {spec: {expirationSeconds: 7200}}
  text: requested expiration of 9000 seconds shortened to 7200 seconds
- &accepted {send: GET /api, token: $TOKEN}
- {send: GET /openid/v1/jwks, has: {keys: [{kty: RSA, alg: RS256, e: AQAB}]}}
- {send: GET /.well-known/openid-configuration, has: {jwks_uri: "https://api.test:443/openid/v1/jwks"}}

# After a rotation of the key and the issuer, old and new tokens are valid.
- start: >-
    --service-account-signing-key-file=ec.key --service-account-key-file=ec.key --service-account-key-file=rsa.pub
    --service-account-issuer=https://new.test --service-account-issuer=https://old.test --service-account-jwks-uri=https://keys.test
- *accepted
- {send: POST serviceaccounts/robot/token, body: {spec: {}}, has: {spec: {audiences: ["https://new.test", "https://old.test"]}}}
- *accepted
- send: GET /.well-known/openid-configuration
  has: {issuer: "https://new.test", jwks_uri: "https://keys.test", id_token_signing_alg_values_supported: [ES384, RS256]}

# Removing a key revokes its tokens.
- {start: "--service-account-issuer=https://new.test", send: GET /api, token: $TOKEN, code: 401}

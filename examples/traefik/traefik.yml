entryPoints:
  web:
    address: ':8080'

providers:
  # fleet removes the key of a unit three seconds before it stops the unit, and Traefik must follow within that time.
  providersThrottleDuration: 500ms
  etcd:
    endpoints: ['127.0.0.1:2379']

global:
  checkNewVersion: false
  sendAnonymousUsage: false

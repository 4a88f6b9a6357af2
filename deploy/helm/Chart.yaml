apiVersion: v2
name: myelin
description: A clustered event store and message router that speaks the Axon Server protocol
type: application
# `npm run fix` sets both versions from package.json.
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.27.0-0"

apiVersion: v2
name: myelin
description: A clustered event store and message router that speaks the Axon Server protocol
type: application
# `npm run fix` sets both versions from package.json.
version: 1.0.0-dev
appVersion: 1.0.0-dev
kubeVersion: ">=1.27.0-0"

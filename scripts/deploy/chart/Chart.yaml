apiVersion: v2
name: vortex
description: VortexNetFS, a decentralised file system with an S3 interface
type: application
version: 0.9.0
appVersion: "0.9.0"

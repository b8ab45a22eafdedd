apiVersion: v2
name: objects
description: Renders the manifests in the value `objects`.
version: 1.0.0

apiVersion: v2
name: sundog
description: A Solana cluster that you can watch, break and resize
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.28.0-0"
keywords: [solana, validator, testing]
annotations:
  artifacthub.io/license: Apache-2.0

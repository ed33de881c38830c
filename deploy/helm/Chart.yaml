apiVersion: v2
name: antfarm
description: A highly available scheduler for task graphs
type: application
version: 0.3.0
appVersion: 0.3.0

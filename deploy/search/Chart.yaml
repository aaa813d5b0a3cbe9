apiVersion: v2
name: sundog-search
description: Run a sharded Sundog search as one Job, and merge its reports.
version: 0.1.0
# The Job needs backoffLimitPerIndex.
kubeVersion: ">=1.29.0-0"

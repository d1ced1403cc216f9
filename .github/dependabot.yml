# Python packages are left to workflows/dependencies.yaml. CONTRIBUTING.md says why.
version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]

"""Seeded inputs for a HorizontalPodAutoscaler, and the decisions of kube-controller-manager."""

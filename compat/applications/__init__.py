"""A differential test of Applications against KubeVela. The entry point is compat/kubevela."""

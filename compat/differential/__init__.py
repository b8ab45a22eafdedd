"""Differential testing of Stanchion against a live kube-apiserver."""

# The annotations of a permit in solar-a, by the namespace of its targets.
solar-a: {permit.stanchion.dev/tenant: solar, permit.stanchion.dev/tenant-namespaces: null}
solar-b: {permit.stanchion.dev/tenant: solar, permit.stanchion.dev/tenant-namespaces: solar-b}

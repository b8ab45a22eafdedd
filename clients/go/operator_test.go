package operator

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
)

func newCache(name string, entries int) *Cache {
	return &Cache{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name}, Spec: CacheSpec{Entries: entries}}
}

func merge(patch string) client.Patch {
	return client.RawPatch(types.MergePatchType, []byte(patch))
}

// awaitSettings waits until a Cache is reconciled and its ConfigMap has the given number of entries.
func awaitSettings(t *testing.T, api client.Client, cache *Cache, entries string) *corev1.ConfigMap {
	t.Helper()
	settings, key := &corev1.ConfigMap{}, client.ObjectKeyFromObject(cache)
	must(t, poll(t.Context(), func() bool {
		return api.Get(t.Context(), key, cache) == nil && cache.Status.ObservedGeneration == cache.Generation &&
			api.Get(t.Context(), key, settings) == nil && settings.Data["entries"] == entries
	}))
	return settings
}

func TestDefaultingWebhook(t *testing.T) {
	cache := newCache("defaulted", 8)
	must(t, api.Create(t.Context(), cache))
	mustEqual(t, cache.Spec.Eviction, "LRU")
}

func TestValidatingWebhook(t *testing.T) {
	cache := newCache("validated", 8)
	cache.Labels = map[string]string{"protected": "true"}
	must(t, api.Create(t.Context(), cache))
	mustFail(t, api.Patch(t.Context(), cache, merge(`{"spec":{"eviction":"Random"}}`)), apierrors.IsForbidden, "LRU or FIFO")
	mustFail(t, api.Delete(t.Context(), cache), apierrors.IsForbidden, "the cache is protected")
}

func TestCELRules(t *testing.T) {
	mustFail(t, api.Create(t.Context(), newCache("odd", 7)), apierrors.IsInvalid, "must be a multiple of 8")
	cache := newCache("shrinking", 16)
	must(t, api.Create(t.Context(), cache))
	mustFail(t, api.Patch(t.Context(), cache, merge(`{"spec":{"entries":8}}`)), apierrors.IsInvalid, "cannot shrink below 16")
}

func TestConversionWebhook(t *testing.T) {
	cache := newCache("converted", 0)
	legacy := &LegacyCache{ObjectMeta: cache.ObjectMeta, Spec: LegacySpec{Size: 24}}
	must(t, api.Create(t.Context(), legacy))
	// The defaulting webhook is registered for v1 only, so admission converted the object too.
	mustEqual(t, legacy.Spec, LegacySpec{24, "LRU"})
	awaitSettings(t, api, cache, "24")
	mustEqual(t, cache.Spec, CacheSpec{24, "LRU"})
}

func TestServerSideApply(t *testing.T) {
	cache := newCache("applied", 8)
	must(t, api.Create(t.Context(), cache))
	mustEqual(t, metav1.IsControlledBy(awaitSettings(t, api, cache, "8"), cache), true)
	edit, user := render(newCache("applied", 1)), client.FieldOwner("user")
	mustFail(t, api.Patch(t.Context(), edit, client.Apply, user), apierrors.IsConflict, `with "cache-operator"`)
	edit.Data = map[string]string{"note": "kept"}
	must(t, api.Patch(t.Context(), edit, client.Apply, user))
	must(t, api.Patch(t.Context(), cache, merge(`{"spec":{"entries":16}}`)))
	mustEqual(t, awaitSettings(t, api, cache, "16").Data["note"], "kept")
}

func TestProtobufInformerReportsDrift(t *testing.T) {
	cache := newCache("drifting", 8)
	must(t, api.Create(t.Context(), cache))
	must(t, api.Patch(t.Context(), awaitSettings(t, api, cache, "8"), merge(`{"data":{"entries":"0"}}`)))
	must(t, api.Delete(t.Context(), awaitSettings(t, api, cache, "8")))
	awaitSettings(t, api, cache, "8")
	encoding, _ := watchEncodings.Load("/api/v1/configmaps")
	mustEqual[any](t, encoding, "application/vnd.kubernetes.protobuf;stream=watch")
}

func TestDataSurviveAPIServerRestart(t *testing.T) {
	environment := &envtest.Environment{}
	server := environment.ControlPlane.GetAPIServer()
	server.CertDir = t.TempDir()
	config, err := environment.Start()
	must(t, err)
	defer func() { must(t, environment.Stop()) }()
	own, err := client.New(config, client.Options{})
	must(t, err)
	before, after := render(newCache("kept", 8)), &corev1.ConfigMap{}
	must(t, own.Create(t.Context(), before))
	must(t, server.Stop())
	must(t, server.Start())
	must(t, own.Get(t.Context(), client.ObjectKeyFromObject(before), after))
	mustEqual(t, after.UID, before.UID)
}

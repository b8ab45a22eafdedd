// Package operator is a small controller-runtime operator that tests Stanchion as an envtest control plane.
// It renders each Cache into a ConfigMap.
package operator

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/conversion"
)

var (
	storageVersion = schema.GroupVersion{Group: "example.com", Version: "v1"}
	legacyVersion  = schema.GroupVersion{Group: "example.com", Version: "v1alpha1"}
)

// AddToScheme registers both versions of Cache.
func AddToScheme(scheme *runtime.Scheme) {
	scheme.AddKnownTypes(storageVersion, &Cache{}, &CacheList{})
	scheme.AddKnownTypeWithName(legacyVersion.WithKind("Cache"), &LegacyCache{})
	metav1.AddToGroupVersion(scheme, storageVersion)
	metav1.AddToGroupVersion(scheme, legacyVersion)
}

// Cache is the storage version of the custom resource.
type Cache struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              CacheSpec   `json:"spec"`
	Status            CacheStatus `json:"status"`
}

// CacheSpec is the desired state of a Cache.
type CacheSpec struct {
	Entries  int    `json:"entries"`
	Eviction string `json:"eviction,omitempty"`
}

// CacheStatus is the observed state of a Cache.
type CacheStatus struct {
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
}

// Hub marks Cache as the version that others convert to.
func (*Cache) Hub() {}

// DeepCopyObject implements runtime.Object.
func (c *Cache) DeepCopyObject() runtime.Object {
	return &Cache{c.TypeMeta, *c.ObjectMeta.DeepCopy(), c.Spec, c.Status}
}

// CacheList is a list of Caches.
type CacheList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Cache `json:"items"`
}

// DeepCopyObject implements runtime.Object.
func (l *CacheList) DeepCopyObject() runtime.Object {
	out := &CacheList{TypeMeta: l.TypeMeta, ListMeta: *l.ListMeta.DeepCopy()}
	for _, item := range l.Items {
		out.Items = append(out.Items, *item.DeepCopyObject().(*Cache))
	}
	return out
}

// LegacyCache is version v1alpha1 of Cache, in which the spec fields have other names.
type LegacyCache struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              LegacySpec  `json:"spec"`
	Status            CacheStatus `json:"status"`
}

// LegacySpec is the desired state of a LegacyCache.
type LegacySpec struct {
	Size   int    `json:"size"`
	Policy string `json:"policy,omitempty"`
}

// DeepCopyObject implements runtime.Object.
func (c *LegacyCache) DeepCopyObject() runtime.Object {
	return &LegacyCache{c.TypeMeta, *c.ObjectMeta.DeepCopy(), c.Spec, c.Status}
}

// ConvertTo implements conversion.Convertible.
func (c *LegacyCache) ConvertTo(hub conversion.Hub) error {
	to := hub.(*Cache)
	to.ObjectMeta, to.Spec, to.Status = c.ObjectMeta, CacheSpec{c.Spec.Size, c.Spec.Policy}, c.Status
	return nil
}

// ConvertFrom implements conversion.Convertible.
func (c *LegacyCache) ConvertFrom(hub conversion.Hub) error {
	from := hub.(*Cache)
	c.ObjectMeta, c.Spec, c.Status = from.ObjectMeta, LegacySpec{from.Spec.Entries, from.Spec.Eviction}, from.Status
	return nil
}

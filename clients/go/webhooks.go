package operator

import (
	"context"
	"errors"

	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
)

// webhooks defaults and validates Caches.
type webhooks struct{}

func (webhooks) Default(_ context.Context, cache *Cache) error {
	if cache.Spec.Eviction == "" {
		cache.Spec.Eviction = "LRU"
	}
	return nil
}

func (webhooks) ValidateCreate(_ context.Context, cache *Cache) (admission.Warnings, error) {
	if eviction := cache.Spec.Eviction; eviction != "LRU" && eviction != "FIFO" {
		return nil, errors.New("eviction must be LRU or FIFO")
	}
	return nil, nil
}

func (w webhooks) ValidateUpdate(ctx context.Context, _, cache *Cache) (admission.Warnings, error) {
	return w.ValidateCreate(ctx, cache)
}

func (webhooks) ValidateDelete(_ context.Context, cache *Cache) (admission.Warnings, error) {
	if cache.Labels["protected"] == "true" {
		return nil, errors.New("the cache is protected")
	}
	return nil, nil
}

//! Decides what a StatefulSet and a StorageClass mean for a PersistentVolumeClaim.

use super::{Checkpoint, Id, Object, text};

/// Parts of the words by which an operator refers to a volume or its expansion.
const VOLUME_WORDS: [&str; 8] = ["resiz", "expan", "storage", "volume", "pvc", "claim", "disk", "capacity"];

/// Returns whether a name or a message is about a volume.
pub(crate) fn mentions_volume(text: &str) -> bool {
    let text = text.to_lowercase();
    VOLUME_WORDS.iter().any(|word| text.contains(word))
}

impl Object {
    /// Returns the volume that a claim names, or an empty string.
    pub fn volume(&self) -> &str {
        self.text_at(".spec.volumeName")
    }

    /// Returns whether a new claim may get the data of an earlier one: it has that claim's volume, or a source of data
    /// that the earlier one did not start from.
    pub fn may_inherit(&self, earlier: &Object) -> bool {
        let has_own_source =
            |path: &&str| !self.text_at(path).is_empty() && self.text_at(path) != earlier.text_at(path);
        (!self.volume().is_empty() && self.volume() == earlier.volume())
            || [".spec.dataSource.name", ".spec.dataSourceRef.name"].iter().any(has_own_source)
    }

    /// Returns whether it is a StatefulSet that creates a claim from one of its templates.
    pub fn has_template_of(&self, claim: &Id) -> bool {
        let Some((stem, ordinal)) = claim.name.rsplit_once('-') else { return false };
        let paths = (0..).map(|index| format!(".spec.volumeClaimTemplates.{index}.metadata.name"));
        let mut templates = paths.map_while(|path| self.fields.get(&path)).map(text);
        (self.id.builtin_kind(), claim.builtin_kind()) == ("StatefulSet", "PersistentVolumeClaim")
            && self.id.namespace == claim.namespace
            && ordinal.parse::<u32>().is_ok()
            && templates.any(|template| {
                let created = Id { name: format!("{template}-{}", self.id.name), ..claim.clone() };
                Id { name: stem.to_owned(), ..claim.clone() }.stands_for(&created)
            })
    }
}

impl Checkpoint {
    /// Returns whether any StatefulSet creates a claim from one of its templates.
    pub fn has_template_of(&self, claim: &Id) -> bool {
        self.objects.iter().any(|object| object.has_template_of(claim))
    }

    /// Returns whether one update gives a claim the larger size that it has in a new cluster: it is bound, and its class
    /// allows expansion. That holds for a claim from the immutable template of a StatefulSet too.
    pub fn can_expand(&self, claim: &Id) -> bool {
        let allows_expansion = |name: &str| {
            let mut classes = self.objects.iter().filter(|object| object.id.builtin_kind() == "StorageClass");
            classes
                .any(|class| class.id.name == name && class.fields.get(".allowVolumeExpansion") == Some(&true.into()))
        };
        self.objects.iter().filter(|object| claim.stands_for(&object.id)).any(|object| {
            object.text_at(".status.phase") == "Bound" && allows_expansion(object.text_at(".spec.storageClassName"))
        })
    }
}

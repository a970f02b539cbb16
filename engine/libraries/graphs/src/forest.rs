//! Union-find. A task reduces its edges to a spanning forest, and the driver merges the forests in the same way.

use crate::{Address, Kernel, Packets};

/// A parent is never larger than its child, so a root is the smallest vertex of its tree.
pub(crate) struct Forest {
    parents: Vec<u32>,
}

impl Forest {
    pub fn new(vertices: u32) -> Self {
        Self { parents: (0..vertices).collect() }
    }

    #[inline]
    fn root(&mut self, mut vertex: u32) -> u32 {
        loop {
            let parent = self.parents[vertex as usize];
            let grandparent = self.parents[parent as usize];
            if parent == grandparent {
                return parent;
            }
            self.parents[vertex as usize] = grandparent;
            vertex = grandparent;
        }
    }

    pub fn join(&mut self, pairs: &[u32]) {
        for &[one, other] in pairs.as_chunks().0 {
            let (one, other) = (self.root(one), self.root(other));
            self.parents[one.max(other) as usize] = one.min(other);
        }
    }

    pub fn roots(&mut self) -> Vec<u32> {
        let mut roots = std::mem::take(&mut self.parents);
        (0..roots.len()).for_each(|vertex| roots[vertex] = roots[roots[vertex] as usize]);
        roots
    }
}

impl Kernel for Forest {
    fn take(&mut self, _to: Address, edges: &[u32], _out: &mut Packets) {
        self.join(edges);
    }

    fn finish(&mut self, out: &mut Packets) {
        let links = (0..).zip(self.roots()).filter(|(vertex, root)| vertex != root);
        out.push_pairs(&links.flat_map(<[u32; 2]>::from).collect::<Vec<_>>());
    }

    fn bytes(&self) -> usize {
        self.parents.len() * 12
    }
}

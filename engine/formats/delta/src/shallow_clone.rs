//! The files of one table as the log of another names them.

use crate::{AddFile, DeltaLog, Result, encode_path};
use object_store::path::Path;

impl DeltaLog {
    /// The same file under its absolute URI.
    pub fn absolute(&self, file: &AddFile) -> Result<AddFile> {
        let uri = |path: &Path| format!("{}{}", self.url.as_str(), encode_path(path.as_ref()));
        let mut file = AddFile { path: uri(&self.resolve(&file.path)?), ..file.clone() };

        let vector_path = self.deletion_vector_path(file.deletion_vector.as_ref())?;
        if let (Some(vector), Some(path)) = (&mut file.deletion_vector, vector_path) {
            "p".clone_into(&mut vector.storage_type);
            vector.path_or_inline_dv = uri(&path);
        }
        Ok(file)
    }
}

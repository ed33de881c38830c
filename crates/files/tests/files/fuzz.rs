//! The fuzz target for received archives.

use antfarm_files::{Bundle, Filter, select};
use antfarm_fuzzing::Target;
use tar::EntryType::{Directory, GNULongName, Link, Regular, Symlink, XHeader};

use crate::{archive, gzip, header, patterns, unpack};

const MAX_BYTES: u64 = 64 << 10;

/// An entry's headers may have 256 KiB, which a growing buffer holds three times. The rest is for the bundle and gzip.
const FIXED_BYTES: usize = (3 * 256 + 256) << 10;

#[test]
fn fuzzed_archives_are_refused_or_become_canonical_and_unpack_inside_their_directory() {
    let sample = archive(&[
        (Directory, "./d/", ""),
        (Regular, "d/a", "text"),
        (Link, "b", "d/a"),
        (XHeader, "x", "17 linkpath=../b\n"),
        (Symlink, "d/l", "a"),
        (GNULongName, "././@LongLink", &"n/".repeat(60)),
        (Directory, "n", ""),
    ]);
    Target::new(
        env!("CARGO_MANIFEST_DIR"),
        "fuzzed_archives_are_refused_or_become_canonical_and_unpack_inside_their_directory",
    )
    .samples([gzip(&sample), sample])
    .tokens(&["/", "..", "../", ".", "\0", "d/l", "77777777777", "1", "2", "L", "K", "S", "x", " size=", "\u{e9}"])
    .beside(FIXED_BYTES)
    .dense(|elements| {
        gzip(&[header(GNULongName, "a", "", 1 << 30).as_bytes(), &vec![b'a'; 64 * elements][..]].concat())
    })
    .dense(|elements| {
        let names: Vec<String> = (0..elements / 16).map(|number| number.to_string()).collect();
        gzip(&archive(&names.iter().map(|name| (Directory, name.as_str(), "")).collect::<Vec<_>>()))
    })
    .repaired_by(|bytes| set_checksums(bytes))
    .run(
        |bytes| Bundle::read(bytes, MAX_BYTES).inspect_err(|error| drop(error.to_string())).ok(),
        |_, bundle| {
            assert_eq!(Bundle::read(bundle.archive(), MAX_BYTES).expect("it is canonical"), bundle);
            let root = unpack(&bundle);
            let inside = root.path().canonicalize().expect("it exists");
            for entry in select(&inside, &patterns(&["."]), Filter::Everything, usize::MAX).expect("they are safe") {
                let resolved = inside.join(entry.path.as_str()).canonicalize();
                assert!(resolved.ok().is_none_or(|resolved| resolved.starts_with(&inside)), "{entry:?}");
            }
        },
    );
}

fn set_checksums(archive: &mut [u8]) {
    for block in archive.as_chunks_mut::<512>().0.iter_mut().filter(|block| block[257..].starts_with(b"ustar")) {
        let mut header = tar::Header::from_byte_slice(block).clone();
        header.set_cksum();
        block.copy_from_slice(header.as_bytes());
    }
}

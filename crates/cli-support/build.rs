//! Sets `dev_profile` unless the profile is `release` or inherits from it. The optimization level and debug assertions
//! cannot show that, because they vary by crate.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(dev_profile)");
    if std::env::var("PROFILE").is_ok_and(|profile| profile != "release") {
        println!("cargo::rustc-cfg=dev_profile");
    }
}

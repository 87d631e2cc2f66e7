//! Has sbe_gen write a codec from the schema in the manual.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    const SCHEMA: &str = "../../docs/binary-kit/lockstep.xml";
    println!("cargo::rerun-if-changed={SCHEMA}");
    let directory = std::path::PathBuf::from(std::env::var("OUT_DIR")?);
    // sbe_gen looks for the schema's id under another name than the standard gives it.
    let schema = std::fs::read_to_string(SCHEMA)?.replacen(" id=", " schemaId=", 1);
    sbe_gen::generate_to(&schema, directory.join("codec"), &Default::default())?;
    // An attribute cannot name the directory, but an included file can.
    std::fs::write(
        directory.join("root.rs"),
        format!("#[path = {:?}]\npub mod codec;", directory.join("codec/mod.rs")),
    )?;
    Ok(())
}

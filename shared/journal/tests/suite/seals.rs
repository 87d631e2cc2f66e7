
#[test]
fn a_fresh_segment_has_the_same_seal_without_its_records_being_checked() {
    let messages = Stamper::new().many(400);
    for bytes in [1, 500, u64::MAX] {
        let dir = tempfile::tempdir().unwrap();
        let (mut journal, _) = open(dir.path(), Stream::Frames);
        for message in &messages {
            journal.stage_frame(&wire::Frame::read(message).unwrap()).unwrap();
journal.write_staged();
        }
        let again = journal.stage_frame(&wire::Frame::read(&messages[0]).unwrap());
        assert!(matches!(again, Err(JournalError::Refused { .. })), "it is not the next one");
        let mut syncer = journal.syncer();
        syncer.sync_once().unwrap();
        while syncer.seal_fresh_in_part(bytes).unwrap() != Sealing::Done {}
        assert_eq!(read_seals(dir.path()).unwrap().seals, expected_seals(dir.path(), &messages));
    }
}

#[test]
fn the_hash_of_a_segment_is_that_of_its_messages_however_they_are_cut() {
    let bytes: Vec<u8> = (0..200_000_u32).map(|at| (at % 251) as u8).collect();
    for length in [137, 256, 65_536, 140_000] {
        let mut hasher = journal::SegmentHasher::default();
        bytes.chunks(length).for_each(|message| hasher.add(message));
        assert_eq!(hasher.finish(), Digest(*blake3::hash(&bytes).as_bytes()));
    }
}

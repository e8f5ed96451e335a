using FsCheck.Xunit;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Tests.Memory;

public class LocalNotesTests
{
    [Fact]
    public void Private_note_is_encrypted_and_only_its_key_decrypts_it()
    {
        var (own, other) = (MemoryPeer.Key(), MemoryPeer.Key(8));
        var record = (ItemRecord)MemoryPeer.Notes().Decide(new MemoryCommands.Store("ses", "The password is on the fridge."), MemoryPeer.Now).Records[0];
        Assert.Null(record.Item.Open);
        Assert.DoesNotContain("fridge", System.Text.Encoding.UTF8.GetString(record.Envelope.Bytes.Span), StringComparison.Ordinal);
        Assert.Equal("The password is on the fridge.", own.Decrypt(record.Scope, record.Item.Sealed.Span)!.Text);
        Assert.Null(other.Decrypt(record.Scope, record.Item.Sealed.Span));
        Assert.Null(own.Decrypt(record.Scope with { Key = new string('0', 32) }, record.Item.Sealed.Span));

        // Short notes are padded to the same size.
        var shorter = (ItemRecord)MemoryPeer.Notes().Decide(new MemoryCommands.Store("ses", "No."), MemoryPeer.Now).Records[0];
        Assert.Equal(record.Item.Sealed.Length, shorter.Item.Sealed.Length);
    }

    [Fact]
    public void Shared_note_is_redacted()
    {
        var notes = MemoryPeer.Notes();
        var record = (ItemRecord)
            notes.Decide(new MemoryCommands.Store("", "Use the key AKIAIOSFODNN7EXAMPLE for it.", Audience.Public), MemoryPeer.Now).Records[0];
        Assert.DoesNotContain("AKIAIOSFODNN7EXAMPLE", record.Item.Open.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Storing_the_same_text_twice_creates_two_notes()
    {
        var notes = MemoryPeer.Notes();
        var first = Store(notes, "Buy milk.");
        var second = Store(notes, "Buy milk.");
        Assert.NotEqual(first, second);
        Assert.Equal(2, notes.Count);
    }

    [Fact]
    public void Replaced_note_is_retained_and_references_its_replacement()
    {
        var notes = MemoryPeer.Notes();
        var old = Store(notes, "The shop opens at nine.");
        var by = Store(notes, "The shop opens at ten.", old);
        Assert.Equal(by, notes.Find(NoteId.Parse(old)!.Value.EnvelopeId)!.Value.ReplacedBy);
        Assert.Equal(2, notes.Count);
        Assert.Equal(ErrorCodes.NotFound, notes.Decide(new MemoryCommands.Store("", "x", Replaces: new string('0', 67)), MemoryPeer.Now).Refusal!.Code);
    }

    [Fact]
    public void Forgotten_note_is_not_found_and_cannot_be_added_again()
    {
        var notes = MemoryPeer.Notes();
        var note = notes.Decide(new MemoryCommands.Store("s", "A red balloon."), MemoryPeer.Now).Records;
        notes.Apply(note);
        var forget = notes.Decide(new MemoryCommands.Forget(Id: NoteId.Format(note[0].Scope.Vnode, note[0].Id)));
        Assert.Equal([note[0].Id], notes.Apply(forget.Records).Removed);
        Assert.Empty(notes.Apply(note).Added);
        Assert.Empty(notes.Search(MemoryPeer.Words.GetQueryTerms("balloons"), NoteFilter.All, MemoryPeer.Now, 10).Private.Candidates);
        Assert.Equal(ErrorCodes.InvalidParams, notes.Decide(new MemoryCommands.Forget()).Refusal!.Code);
        Assert.Equal(ErrorCodes.InvalidParams, notes.Decide(new MemoryCommands.Forget("x", All: true)).Refusal!.Code);
    }

    [Fact]
    public void Note_stored_after_forgetting_everything_and_restarting_is_accepted_as_new()
    {
        var (disk, notes, others) = (new Dictionary<string, SignedEnvelope>(), MemoryPeer.Notes(), MemoryPeer.Set());
        void Do(LocalNotes own, MemoryDecision decision)
        {
            var change = own.Apply(decision.Records);
            change.Added.ToList().ForEach(envelope => disk.Add(envelope.Id, envelope));
            change.Removed.ToList().ForEach(id => disk.Remove(id));
            Assert.All(decision.Records, record => Assert.True(others.Add(record).IsNew));
        }

        Do(notes, notes.Decide(new MemoryCommands.Store("s", "The first.", Audience.Public), MemoryPeer.Now));
        Do(notes, notes.Decide(new MemoryCommands.Forget(All: true)));

        // This must hold even if the clock moved backward in the meantime.
        var again = MemoryPeer.Notes([.. disk.Values]);
        Do(again, again.Decide(new MemoryCommands.Store("s", "The second.", Audience.Public), MemoryPeer.Now.AddDays(-1)));
        Assert.Single(others.Notes);
        Assert.Equal(1, MemoryPeer.Notes([.. disk.Values]).Count);
    }

    /// <summary>Store and forget records produce the same set whether they are applied in order, shuffled with duplicates, or loaded from disk.</summary>
    [Property]
    public bool Same_records_in_any_order_produce_the_same_set(int seed)
    {
        var random = new Random(seed);
        var (notes, records) = (MemoryPeer.Notes(), new List<MemoryRecord>());
        var ids = new List<string>();
        for (var i = 0; i < 30; i++)
        {
            var decision = random.Next(4) switch
            {
                0 when ids.Count > 0 => notes.Decide(new MemoryCommands.Forget(Id: ids[random.Next(ids.Count)])),
                1 when random.Next(4) == 0 => notes.Decide(new MemoryCommands.Forget(SessionId: $"s{random.Next(2)}")),
                _ => notes.Decide(new MemoryCommands.Store($"s{random.Next(2)}", $"Note {i}", Audience.Public), MemoryPeer.Now),
            };
            notes.Apply(decision.Records);
            records.AddRange(decision.Records);
            ids.AddRange(decision.Records.OfType<ItemRecord>().Select(item => NoteId.Format(item.Scope.Vnode, item.Id)));
        }

        var (inOrder, shuffled, loaded) = (MemoryPeer.Set(), MemoryPeer.Set(), MemoryPeer.Set());
        records.ForEach(record => inOrder.Add(record));
        var mixed = records.Concat(records.Take(10)).ToArray();
        random.Shuffle(mixed);
        Array.ForEach(mixed, record => shuffled.Add(record));
        loaded.Load(mixed);
        return (inOrder.Count, inOrder.Fingerprint) == (shuffled.Count, shuffled.Fingerprint)
            && (inOrder.Count, inOrder.Fingerprint) == (loaded.Count, loaded.Fingerprint)
            && inOrder.Notes.Count() == notes.Count
            && Found(inOrder).SequenceEqual(Found(shuffled))
            && Found(inOrder).SequenceEqual(Found(loaded));
    }

    private static IEnumerable<string> Found(MemorySet set) =>
        set.Search(MemoryPeer.Words.GetQueryTerms("Which note has a 7?"), NoteFilter.All, MemoryPeer.Now, 100).Rank(100).Select(found => found.Candidate.Id);

    private static string Store(LocalNotes notes, string content, string? replaces = null)
    {
        var records = notes.Decide(new MemoryCommands.Store("", content, Replaces: replaces), MemoryPeer.Now).Records;
        notes.Apply(records);
        return NoteId.Format(records[0].Scope.Vnode, records[0].Id);
    }
}

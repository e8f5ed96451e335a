using FsCheck.Xunit;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Tests.Memory;

public class NoteViewTests
{
    [Fact]
    public void Private_note_is_encrypted_and_only_its_key_decrypts_it()
    {
        var (own, other) = (MemoryPeer.Key(), MemoryPeer.Key(8));
        var record = (ItemRecord)MemoryPeer.Notes().Writer.Decide(new MemoryCommands.Store("ses", "The password is on the fridge."), MemoryPeer.Now).Records[0];
        Assert.Null(record.Item.Open);
        Assert.DoesNotContain("fridge", System.Text.Encoding.UTF8.GetString(record.Envelope.Bytes.Span), StringComparison.Ordinal);
        Assert.Equal("The password is on the fridge.", own.Decrypt(record.Scope, record.Item.Sealed.Span)!.Text);
        Assert.Null(other.Decrypt(record.Scope, record.Item.Sealed.Span));
        Assert.Null(own.Decrypt(record.Scope with { Key = new string('0', 32) }, record.Item.Sealed.Span));

        // Short notes are padded to the same size.
        var shorter = (ItemRecord)MemoryPeer.Notes().Writer.Decide(new MemoryCommands.Store("ses", "No."), MemoryPeer.Now).Records[0];
        Assert.Equal(record.Item.Sealed.Length, shorter.Item.Sealed.Length);
    }

    [Fact]
    public void Shared_note_is_redacted()
    {
        var (notes, writer) = MemoryPeer.Notes();
        var record = (ItemRecord)
            writer.Decide(new MemoryCommands.Store("", "Use the key AKIAIOSFODNN7EXAMPLE for it.", Audience.Public), MemoryPeer.Now).Records[0];
        Assert.DoesNotContain("AKIAIOSFODNN7EXAMPLE", record.Item.Open.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Forgotten_note_is_not_found_and_cannot_be_added_again()
    {
        var (notes, writer) = MemoryPeer.Notes();
        var note = writer.Decide(new MemoryCommands.Store("s", "A red balloon."), MemoryPeer.Now).Records;
        notes.Add(note);
        var forget = writer.Decide(new MemoryCommands.Forget(Id: ((ItemRecord)note[0]).NoteId), MemoryPeer.Now);
        notes.Add(forget.Records);
        notes.Add(note);
        Assert.Equal(note[0].Id, Assert.Single(notes.GetObsolete(MemoryPeer.Now)).Id);
        Assert.Empty(notes.Search(SearchTokenizer.GetQueryTerms("balloons"), NoteFilter.All, MemoryPeer.Now, 10, false).Private.Candidates);
        Assert.Equal(ErrorCodes.InvalidParams, writer.Decide(new MemoryCommands.Forget(), MemoryPeer.Now).Refusal!.Code);
        Assert.Equal(ErrorCodes.InvalidParams, writer.Decide(new MemoryCommands.Forget("x", All: true), MemoryPeer.Now).Refusal!.Code);
    }

    [Fact]
    public void Note_stored_after_forgetting_everything_and_restarting_is_accepted_as_new()
    {
        var ((notes, writer), (again, restarted), replica) = (MemoryPeer.Notes(), MemoryPeer.Notes(), MemoryPeer.Set());
        notes.Add(writer.Decide(new MemoryCommands.Store("s", "The first.", Audience.Public), MemoryPeer.Now).Records);
        var forget = writer.Decide(new MemoryCommands.Forget(All: true), MemoryPeer.Now).Records;
        again.Add(forget);

        // This must hold even if the clock moved backward in the meantime.
        var second = restarted.Decide(new MemoryCommands.Store("s", "The second.", Audience.Public), MemoryPeer.Now.AddDays(-1)).Records;
        again.Add(second);
        Assert.All(forget.Concat(second), record => Assert.True(replica.Add(record)));
        Assert.Single(again.Mine);
    }

    /// <summary>Store and forget records produce the same set whether they are applied in order, shuffled with duplicates, or loaded from disk.</summary>
    [Property]
    public bool Same_records_in_any_order_produce_the_same_set(int seed)
    {
        var random = new Random(seed);
        var ((notes, writer), records) = (MemoryPeer.Notes(), new List<MemoryRecord>());
        var ids = new List<string>();
        for (var i = 0; i < 30; i++)
        {
            var decision = random.Next(4) switch
            {
                0 when ids.Count > 0 => writer.Decide(new MemoryCommands.Forget(Id: ids[random.Next(ids.Count)]), MemoryPeer.Now),
                1 when random.Next(4) == 0 => writer.Decide(new MemoryCommands.Forget(SessionId: $"s{random.Next(2)}"), MemoryPeer.Now),
                _ => writer.Decide(new MemoryCommands.Store($"s{random.Next(2)}", $"Note {i}", Audience.Public), MemoryPeer.Now),
            };
            notes.Add(decision.Records);
            records.AddRange(decision.Records);
            ids.AddRange(decision.Records.OfType<ItemRecord>().Select(item => item.NoteId));
        }

        MemoryIndex[] indexes = [new(), new(), new()];
        var (inOrder, shuffled, loaded) = (MemoryPeer.Set(indexes[0]), MemoryPeer.Set(indexes[1]), MemoryPeer.Set(indexes[2]));
        records.ForEach(record => inOrder.Add(record));
        var mixed = records.Concat(records.Take(10)).ToArray();
        random.Shuffle(mixed);
        Array.ForEach(mixed, record => shuffled.Add(record));
        loaded.Load(mixed);
        return (inOrder.Count, inOrder.Fingerprint) == (shuffled.Count, shuffled.Fingerprint)
            && (inOrder.Count, inOrder.Fingerprint) == (loaded.Count, loaded.Fingerprint)
            && inOrder.Notes.Count() == notes.Mine.Count()
            && indexes.All(index => Found(index).SequenceEqual(Found(indexes[0])));
    }

    private static IEnumerable<string> Found(MemoryIndex index) =>
        index.Search(SearchTokenizer.GetQueryTerms("Which note has a 7?"), _ => true, 100).Rank(100).Select(found => found.Candidate.Id);
}

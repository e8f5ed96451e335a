using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>
/// Searches a stranger's replica without revealing the query. The stranger receives short hash prefixes that many words share, and returns every note that may
/// match. The real terms and the filters are applied locally.
/// </summary>
internal static class PrefixSearch
{
    /// <summary>The maximum size of the notes in one reply, in bytes. The caller has to tokenize all of them.</summary>
    public const int MaxReplyBytes = MemoryLimits.MaxEnvelopeBytes;

    private const int MaxNotes = 2 * MemoryLimits.MaxResults;
    private const int HiddenBits = 32 - MemoryLimits.PrefixBits;

    /// <summary>Returns the lowest and the highest term that have a prefix.</summary>
    public static (uint First, uint Last) GetTermRange(uint prefix) => (prefix << HiddenBits, (prefix << HiddenBits) | ((1u << HiddenBits) - 1));

    /// <summary>Returns the part of a request that a stranger may receive. The prefixes are sorted to hide the order of the words.</summary>
    public static MemoryRecallRequest CreateRequest(MemoryRecallRequest request) =>
        new()
        {
            Prefixes = { request.Terms.Select(term => term >> HiddenBits).Distinct().Take(MemoryLimits.MaxPrefixes).Order() },
            Author = request.Author,
            Limit = MaxNotes,
        };

    /// <summary>Runs the real request on the notes that a stranger returned. The signatures of the notes are not verified yet.</summary>
    public static MemoryRecallReply Search(MemoryRecallRequest request, MemoryRecallReply received, DateTimeOffset now)
    {
        var filter = new NoteFilter(request.Session, request.Tags, request.SinceMs, request.UntilMs);
        var nowMs = (ulong)now.ToUnixTimeMilliseconds();
        var index = new MemoryIndex();
        var notes = new Dictionary<string, SignedEnvelope>(StringComparer.Ordinal);
        var bytes = 0;
        foreach (var candidate in received.Candidates.Take(MaxNotes))
        {
            bytes += candidate.Envelope.Length;
            if (bytes > MaxReplyBytes)
            {
                break;
            }

            var envelope = SignedEnvelope.OpenStored(candidate.Envelope.Memory, Convert.ToHexStringLower(candidate.Id.Span));
            if (envelope is null || MemoryRecord.Read(envelope, out _) is not ItemRecord { Item.Open: { } content } item)
            {
                continue;
            }

            var words = SearchTokenizer.CountWords(content.Text);
            if (request.Terms.Any(words.Terms.ContainsKey) && !notes.ContainsKey(item.Id))
            {
                notes.Add(item.Id, envelope);
                index.Add(NoteInfo.From(item, content), words);
            }
        }

        var result = index.Search(request.Terms, note => note.Matches(filter, nowMs), (int)request.Limit);
        return new MemoryRecallReply
        {
            Items = RecallWire.Write(result.Items),
            Scopes = RecallWire.Write(result.Scopes),
            Candidates = { result.Candidates.Select(found => RecallWire.Write(found, notes[found.Id])) },
        };
    }
}

using Google.Protobuf;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>Converts search results to and from the messages exchanged between peers.</summary>
internal static class RecallWire
{
    private const int IdBytes = 32;

    // Leaves room to add up the lengths that many peers report.
    private const long MaxTotalLength = long.MaxValue / 1024;

    /// <summary>Converts document counts to their wire message.</summary>
    public static MemoryCounts Write(DocumentCounts counts) =>
        new()
        {
            Count = (uint)counts.Count,
            Length = (ulong)counts.Length,
            WithTerm = { counts.DocumentFrequencies.Select(count => (uint)count) },
        };

    /// <summary>
    /// Converts a note that matched a search to the message that is sent to another peer. The message includes the signed note itself only if the caller passes
    /// the note's envelope.
    /// </summary>
    public static MemoryCandidate Write(Candidate candidate, SignedEnvelope? envelope) =>
        new()
        {
            Envelope = envelope is null ? ByteString.Empty : UnsafeByteOperations.UnsafeWrap(envelope.Bytes),
            Frequencies = { candidate.Frequencies },
            Length = (uint)candidate.Length,
            ScopeFrequencies = { candidate.ScopeFrequencies.Select(count => (uint)count) },
            ScopeLength = (uint)candidate.ScopeLength,
            Id = ByteString.CopyFrom(Convert.FromHexString(candidate.Id)),
            Asks = candidate.IsQuestion,
        };

    /// <summary>Parses the document counts in a peer's search reply. Returns null if they are inconsistent.</summary>
    public static DocumentCounts? Read(MemoryCounts? counts, int terms)
    {
        if (counts is null || counts.WithTerm.Count != terms || counts.WithTerm.Any(count => count > counts.Count))
        {
            return null;
        }

        var length = (long)Math.Min(counts.Length, MaxTotalLength);
        return new DocumentCounts(counts.Count, length, [.. counts.WithTerm.Select(count => (long)count)]);
    }

    /// <summary>
    /// Parses a search candidate received from another peer. Returns null if the candidate is malformed or does not have one frequency per query term.
    /// </summary>
    public static Candidate? Read(MemoryCandidate candidate, int terms)
    {
        if (candidate.Id.Length != IdBytes || candidate.Frequencies.Count != terms || candidate.ScopeFrequencies.Count != terms)
        {
            return null;
        }

        if (!candidate.Frequencies.All(frequency => float.IsFinite(frequency) && frequency >= 0))
        {
            return null;
        }

        return new Candidate(
            Convert.ToHexStringLower(candidate.Id.Span),
            [.. candidate.Frequencies],
            (int)Math.Min(candidate.Length, int.MaxValue),
            [.. candidate.ScopeFrequencies.Select(count => (float)count)],
            (int)Math.Min(candidate.ScopeLength, int.MaxValue),
            candidate.Asks
        );
    }
}

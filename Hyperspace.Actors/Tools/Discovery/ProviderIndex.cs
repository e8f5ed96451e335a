using Google.Protobuf;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Defines how capability records, digests and term lists are stored in the index and read from it.</summary>
internal static class ProviderIndex
{
    // Peer keys have 32 bits, so a few peers can share a key.
    private const int MaxPeersPerKey = 4;
    private const int MaxTermListBytes = 2048;

    /// <summary>The index rules for capability records.</summary>
    public static IndexKind Records { get; } =
        new(EnvelopeTypes.Capabilities, (envelope, _) => CapabilityRecords.Read(envelope, out string _) is null ? null : new(GetKey(envelope.Author)))
        {
            MaxAge = DiscoveryLimits.RecordLifetime,
            MaxRecordBytes = CapabilityRecords.MaxBytes,
            MaxRecordsPerKey = MaxPeersPerKey,
            MaxStoreBytes = 32 << 20,
        };

    /// <summary>The index rules for digests, which are returned before records.</summary>
    public static IndexKind Digests { get; } =
        new(EnvelopeTypes.CapabilityDigest, (envelope, _) => PlaceDigest(envelope))
        {
            MaxAge = DiscoveryLimits.DigestLifetime,
            MaxRecordBytes = CapabilityDigests.MaxBytes,
            MaxRecordsPerKey = MaxPeersPerKey,
        };

    /// <summary>The index rules for term lists.</summary>
    public static IndexKind TermLists { get; } =
        new(EnvelopeTypes.CapabilityTerms, (envelope, _) => PlaceTerms(envelope))
        {
            MaxAge = DiscoveryLimits.TermListLifetime,
            MaxRecordBytes = MaxTermListBytes,
            MaxRecordsPerKey = DiscoveryLimits.MaxProvidersPerTerm,
            MaxStoreBytes = 16 << 20,
        };

    /// <summary>The rules for all three records. A subject is a provider's ID, and its topic carries only that provider's digests.</summary>
    public static RecordKind Kind { get; } =
        new(Records, Digests, TermLists)
        {
            TopicPrefix = Topics.CapabilitiesPrefix,
            GetPeer = provider => provider,
            Follows = new(
                Topics.CapabilitiesFor,
                DiscoveryLimits.MaxProtectedProviders,
                DiscoveryLimits.InUseDuration,
                DiscoveryLimits.TopicBytesPerDay,
                DiscoveryLimits.MaxProtectedProviders * DiscoveryLimits.TopicBytesPerDay
            ),
        };

    /// <summary>Returns the key of a provider's record and digest.</summary>
    public static IndexKey GetKey(PeerId provider) => IndexKey.For("peer", provider.ToString());

    /// <summary>Signs a term list.</summary>
    public static SignedEnvelope SealTerms(KeyPair author, IEnumerable<IndexKey> terms, HybridTime time) =>
        SignedEnvelope.Seal(
            author,
            EnvelopeTypes.CapabilityTerms,
            new CapabilityTerms { Terms = { terms.Select(term => term.Value) } }.ToByteArray(),
            time,
            DiscoveryLimits.TermListLifetime
        );

    /// <summary>Creates an index query for providers' records and digests. Records that are already cached are excluded from the response.</summary>
    public static IndexQuery CreateQuery(IReadOnlyList<IndexKey> keys, IEnumerable<PeerCapabilities> cached) =>
        new(keys, keys.Count * (CapabilityRecords.MaxBytes + (MaxPeersPerKey * CapabilityDigests.MaxBytes))) { KnownIds = [.. cached.Select(r => r.Id)] };

    /// <summary>
    /// Returns each provider's newest record in an index response, with its lifetime extended by the provider's digest. A record is omitted if a digest
    /// announces a newer one.
    /// </summary>
    /// <param name="envelopes">The verified envelopes of the response.</param>
    /// <param name="cached">The cached records that the request omitted.</param>
    public static IReadOnlyList<PeerCapabilities> Resolve(IReadOnlyList<SignedEnvelope> envelopes, IEnumerable<PeerCapabilities> cached)
    {
        var digests = envelopes.Select(CapabilityDigests.Read).OfType<ProviderDigest>().ToLookup(digest => digest.Peer);
        return
        [
            .. envelopes
                .Select(envelope => CapabilityRecords.Read(envelope, out _))
                .OfType<PeerCapabilities>()
                .Concat(cached.Where(record => digests.Contains(record.Peer)))
                .OrderByDescending(record => record.Sequence)
                .DistinctBy(record => record.Peer)
                .Where(record => digests[record.Peer].All(digest => digest.Sequence <= record.Sequence))
                .Select(record => digests[record.Peer].Aggregate(record, (renewed, digest) => digest.Renew(renewed))),
        ];
    }

    private static IndexPlacement? PlaceDigest(SignedEnvelope envelope) =>
        CapabilityDigests.Read(envelope)?.Peer.ToString() is { } provider
            ? new(GetKey(envelope.Author))
            {
                Subject = provider,
                Topic = Topics.CapabilitiesFor(provider),
                Priority = 1,
            }
            : null;

    private static IndexPlacement? PlaceTerms(SignedEnvelope envelope) =>
        envelope.TryParse(CapabilityTerms.Parser)?.Terms is { Count: > 0 and <= DiscoveryLimits.MaxProviderTerms } terms
            ? new(GetKey(envelope.Author)) { Terms = [.. terms.Distinct().Select(term => new IndexKey(term))] }
            : null;
}

using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>One of this peer's signed capability records.</summary>
/// <param name="Content">The content, without a sequence number.</param>
/// <param name="Sequence">The sequence number.</param>
/// <param name="Envelope">The signed record.</param>
/// <param name="SignedAt">The signing time.</param>
internal sealed record SignedCapabilities(CapabilityRecord Content, ulong Sequence, SignedEnvelope Envelope, DateTimeOffset SignedAt)
{
    /// <summary>Whether the record lists no capabilities.</summary>
    public bool IsEmpty => Content.Tools.Count + Content.Others.Count + Content.Models.Count + Content.FurtherPages == 0;

    /// <summary>The records that continue a circle record's tools.</summary>
    public IReadOnlyList<SignedCapabilities> Pages { get; init; } = [];

    /// <summary>Whether a public record lacks a tool, or part of one.</summary>
    public bool IsAbridged => Content.Tools.Any(tool => tool.Abridged);
}

/// <summary>
/// Signs the records that advertise this peer's capabilities, and decides when they are published: one public record, and one for each circle that has
/// capabilities. A record is signed again only when its content changes, and before it expires. Its sequence number is the signing time in milliseconds, so the
/// number keeps increasing across restarts and failovers. This type is thread-safe.
/// </summary>
/// <param name="peer">The peer's services.</param>
/// <param name="records">The exchange that signs the records.</param>
/// <param name="getTools">Returns the registry's current state.</param>
/// <param name="getAddresses">Returns the addresses to advertise.</param>
internal sealed class OwnRecord(ProviderServices peer, RecordExchange records, Func<ToolRegistryState> getTools, Func<IEnumerable<Multiaddr>> getAddresses)
{
    private const string CircleSlot = "capabilities";

    private readonly Lock _gate = new();
    private readonly Dictionary<Audience, Entry> _records = [];
    private readonly Dictionary<Audience, Publication> _published = [];
    private readonly Dictionary<Audience, IReadOnlyList<SignedCapabilities>> _publishedPages = [];
    private TermList? _terms;
    private ulong _sequence;
    private ulong _abandonedSequence;

    /// <summary>
    /// Whether the public record is published to the index and by gossip. False in circles mode, because a circle member in public mode would forward the
    /// record to strangers. In circles mode, the circle records also list the public capabilities.
    /// </summary>
    public bool IsBroadcast => peer.Options.Network != NetworkMode.Circles;

    /// <summary>Returns this peer's public capability record, signing a new one if necessary.</summary>
    public SignedCapabilities Current()
    {
        lock (_gate)
        {
            return GetRecord(Audience.Public);
        }
    }

    /// <summary>Signs a digest of one of this peer's records.</summary>
    public SignedEnvelope SealDigest(SignedCapabilities record) => CapabilityDigests.Sign(records, record.Envelope, record.Sequence);

    /// <summary>
    /// Returns the envelopes that are due for publication to the index. A changed record is returned in full, and an unchanged record is renewed with an
    /// hourly digest. The term list is included when it is due.
    /// </summary>
    public IReadOnlyList<SignedEnvelope> TakeIndexUpdates()
    {
        lock (_gate)
        {
            if (!IsBroadcast)
            {
                return [];
            }

            var update = TakeUpdate(Audience.Public);
            if (update is null)
            {
                return [];
            }

            var now = peer.Time.GetUtcNow();
            var terms = DiscoveryTerms.ForProvider(GetTools(Audience.Public), GetDescribed(Audience.Public), GetModels(Audience.Public));
            var isCurrent = _terms is not null && terms.SequenceEqual(_terms.Keys) && now - _terms.SignedAt < DiscoveryLimits.TermListInterval;
            if (terms.Count == 0 || isCurrent)
            {
                return [update];
            }

            _terms = new TermList(terms, now);
            return [update, ProviderIndex.SealTerms(peer.Identity.Keys, terms, peer.Clock.Next())];
        }
    }

    /// <summary>
    /// Returns the envelopes that are due for publication to the circles. A changed record is returned in full, and an unchanged record is renewed with an
    /// hourly digest.
    /// </summary>
    public IReadOnlyList<SignedEnvelope> TakeCircleUpdates()
    {
        lock (_gate)
        {
            var circles = peer.Directory.Circles.Select(circle => circle.Audience).Where(records.CanWrite).ToList();
            foreach (var left in _records.Keys.Except(circles.Append(Audience.Public)).ToList())
            {
                _records.Remove(left);
                _published.Remove(left);
                _publishedPages.Remove(left);
            }

            return [.. circles.SelectMany(circle => TakePages(circle).Append(TakeUpdate(circle))).OfType<SignedEnvelope>()];
        }
    }

    /// <summary>Makes a circle's record due again, because its last update could not be stored.</summary>
    public void OnRefused(Audience circle)
    {
        lock (_gate)
        {
            _published[circle] = default;
            _publishedPages.Remove(circle);
        }
    }

    // Members ignore the public record of a peer under review, so an admin must be able to approve its content.
    private bool ListsPublicInCircles => !IsBroadcast || peer.Directory.NeedsReview(peer.Identity.PeerId.ToString()) || GetRecord(Audience.Public).IsAbridged;

    private ToolRegistryState State => peer.Options.Profile == PeerProfile.Full ? getTools() : ToolRegistryState.Empty;

    private List<SignedEnvelope?> TakePages(Audience circle)
    {
        var pages = GetRecord(circle).Pages;
        var published = _publishedPages.GetValueOrDefault(circle, []);
        _publishedPages[circle] = pages;
        return [.. pages.Except(published).Select(page => page.Envelope)];
    }

    private SignedEnvelope? TakeUpdate(Audience audience)
    {
        var now = peer.Time.GetUtcNow();
        var record = GetRecord(audience);
        if (record.IsEmpty)
        {
            // An empty record is published once, to withdraw the previous record.
            var wasPublished = _published.Remove(audience);
            return wasPublished ? record.Envelope : null;
        }

        var isChanged = !_published.TryGetValue(audience, out var last) || last.Sequence != record.Sequence;
        if (!isChanged && (now - last.RenewedAt).Duration() < DiscoveryLimits.DigestInterval)
        {
            return null;
        }

        _published[audience] = new Publication(record.Sequence, now);
        return isChanged ? record.Envelope : SealDigest(record);
    }

    private SignedCapabilities GetRecord(Audience audience)
    {
        var now = peer.Time.GetUtcNow();
        var tools = State;
        var addresses = getAddresses().ToList();
        FollowClock(now);
        var listed = string.Join(' ', addresses);
        var listsPublic = !audience.IsPublic && ListsPublicInCircles;
        var last = FindFreshEntry(audience, now);
        if (last is not null && ReferenceEquals(last.Tools, tools) && last.Addresses == listed && last.ListsPublic == listsPublic)
        {
            return last.Record;
        }

        // A change of another audience's tools must not cause a new record, which would also disclose that change.
        var content = CapabilityRecords.Build(
            peer.Identity,
            peer.Options,
            addresses,
            GetTools(audience),
            GetDescribed(audience),
            sequence: 0,
            GetModels(audience)
        );
        var pages = audience.IsPublic ? [CapabilityRecords.Abridge(content)] : CapabilityRecords.Paginate(content);
        var signed = pages.ConvertAll(page =>
            last?.Record.Pages.Prepend(last.Record).FirstOrDefault(old => old.Content.Equals(page)) ?? Seal(page, audience, now)
        );
        var record = signed[0].Pages.SequenceEqual(signed.Skip(1)) ? signed[0] : signed[0] with { Pages = signed[1..] };
        _records[audience] = new Entry(record, tools, listed, listsPublic);
        return record;
    }

    private Entry? FindFreshEntry(Audience audience, DateTimeOffset now)
    {
        if (!_records.TryGetValue(audience, out var entry))
        {
            return null;
        }

        var age = now - entry.Record.Pages.Append(entry.Record).Min(page => page.SignedAt);
        return age < DiscoveryLimits.RecordLifetime / 2 ? entry : null;
    }

    // Other peers reject a record from the future, so everything is signed again after the clock was set back. If it was set back by mistake, other peers
    // have the abandoned record and ignore lower numbers, so everything is also signed again when the clock passes that record.
    private void FollowClock(DateTimeOffset now)
    {
        var isSetBack = new HybridTime(_sequence, 0).IsInFuture(now);
        if (isSetBack)
        {
            _abandonedSequence = _sequence;
            _sequence = 0;
            DiscardSignedRecords();
        }
        else if (_abandonedSequence != 0 && _abandonedSequence < (ulong)now.ToUnixTimeMilliseconds())
        {
            _abandonedSequence = 0;
            DiscardSignedRecords();
        }
    }

    private void DiscardSignedRecords()
    {
        _records.Clear();
        _terms = null;
    }

    private IEnumerable<ToolDefinition> GetTools(Audience audience) => State.Tools.Values.Select(t => t.Definition).Where(t => IsListed(t.Audience, audience));

    private IEnumerable<DescribedCapability> GetDescribed(Audience audience) => State.Described.Values.Where(other => IsListed(other.Audience, audience));

    private IEnumerable<ModelOffer> GetModels(Audience audience) => State.Models.Values.Select(m => m.Describe()).Where(m => IsListed(m.Audience, audience));

    private bool IsListed(Audience capability, Audience record) => capability == record || (capability.IsPublic && ListsPublicInCircles);

    private SignedCapabilities Seal(CapabilityRecord content, Audience audience, DateTimeOffset now)
    {
        var time = peer.Clock.Next();
        var record = content.Clone();
        _sequence = Math.Max(_sequence + 1, time.WallMs);
        record.Sequence = _sequence;
        var slot = content.Page == 0 ? CircleSlot : $"{CircleSlot}/{content.Page}";
        var envelope = audience.IsPublic
            ? CapabilityRecords.Seal(peer.Identity, record, time)
            : records.Sign(EnvelopeTypes.Capabilities, record.ToByteArray(), audience, slot, DiscoveryLimits.RecordLifetime);
        return new(content, record.Sequence, envelope, now);
    }

    private readonly record struct Publication(ulong Sequence, DateTimeOffset RenewedAt);

    private sealed record TermList(IReadOnlyList<IndexKey> Keys, DateTimeOffset SignedAt);

    private sealed record Entry(SignedCapabilities Record, ToolRegistryState Tools, string Addresses, bool ListsPublic);
}

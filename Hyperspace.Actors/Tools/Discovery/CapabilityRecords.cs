using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>The capabilities that a peer offers, parsed from a signed message that has been verified.</summary>
/// <param name="Peer">The peer that signed the record.</param>
/// <param name="Sequence">The sequence number. A higher number replaces a lower one.</param>
/// <param name="Tools">The peer's tools, excluding invalid entries.</param>
/// <param name="Addresses">The peer's listen addresses.</param>
/// <param name="Payment">The peer's payment terms, or null if it accepts no payments.</param>
/// <param name="Binding">The binding between the peer and its wallet. The payer must verify the binding.</param>
/// <param name="Id">The envelope ID.</param>
/// <param name="LiveUntil">The time until which the peer counts as online. A digest or a direct response extends it.</param>
internal sealed record PeerCapabilities(
    PeerId Peer,
    ulong Sequence,
    IReadOnlyList<ToolDefinition> Tools,
    IReadOnlyList<Multiaddr> Addresses,
    PaymentTerms? Payment,
    IdentityBinding? Binding,
    string Id,
    DateTimeOffset LiveUntil
)
{
    /// <summary>The key of the peer's public record in the index.</summary>
    public IndexKey Key { get; } = ProviderIndex.GetKey(Peer);

    /// <summary>The peer's skills and agents, excluding invalid entries.</summary>
    public IReadOnlyList<DescribedCapability> Described { get; init; } = [];

    /// <summary>The peer's models, excluding invalid entries.</summary>
    public IReadOnlyList<ModelOffer> Models { get; init; } = [];

    /// <summary>The number of circle records that continue <see cref="Tools"/>.</summary>
    public uint FurtherPages { get; init; }

    /// <summary>The record's number among such continuations, or 0 if it is none.</summary>
    public uint Page { get; init; }

    /// <summary>Returns the tool with the given name, or null if the peer does not offer it.</summary>
    public ToolDefinition? Find(string name) => Tools.FirstOrDefault(t => t.Name == name);
}

/// <summary>Builds, signs and verifies capability records.</summary>
internal static class CapabilityRecords
{
    /// <summary>The maximum size of a signed record, in bytes. A record must fit through a limited circuit.</summary>
    public const int MaxBytes = 60 * 1024;

    private const int EnvelopeOverhead = 512;
    private const int MaxAddresses = 32;
    private const int MinDescriptionLength = 32;

    // The start of the year 9999. A circle record can have any timestamp, and a later one could overflow.
    private const long MaxSignedAtMs = 253_370_764_800_000;

    /// <summary>Returns the time until which the author of a signed record or digest counts as online.</summary>
    public static DateTimeOffset GetLiveUntil(SignedEnvelope envelope) =>
        DateTimeOffset.FromUnixTimeMilliseconds(Math.Min((long)envelope.Time.WallMs, MaxSignedAtMs)) + DiscoveryLimits.DigestLifetime;

    /// <summary>Builds this peer's complete capability record. Pass it to <see cref="Abridge"/> or <see cref="Paginate"/> before signing it.</summary>
    public static CapabilityRecord Build(
        PeerIdentity identity,
        PeerOptions options,
        IEnumerable<Multiaddr> addresses,
        IEnumerable<ToolDefinition> tools,
        IEnumerable<DescribedCapability> described,
        ulong sequence,
        IEnumerable<ModelOffer>? models = null
    )
    {
        var others = described.ToList();
        return new CapabilityRecord
        {
            Sequence = sequence,
            Addresses = { addresses.Take(MaxAddresses).Select(a => a.ToString()) },
            Tools = { tools.OrderBy(t => t.Name, StringComparer.Ordinal).Select(ToolDescriptors.ToWire) },
            Skills = { others.Where(o => o.Type == "skill").Select(o => o.Name) },
            Others =
            {
                others.Select(o => new CapabilityDescriptor
                {
                    Type = o.Type,
                    Name = o.Name,
                    Description = o.Description,
                    Tags = { o.Tags },
                }),
            },
            Models = { (models ?? []).Select(model => model.ToWire()) },
            Binding = identity.Binding,
            Payment = GetPaymentTerms(identity, options),
            AgentVersion = options.AgentVersion,
        };
    }

    /// <summary>
    /// Shrinks a public record to <see cref="MaxBytes"/>, and returns it. It drops agent cards, the longest schemas and lessons, then shortens descriptions,
    /// then drops skills and agents. The provider serves the rest of a tool on request. Only very long names and tags make it drop tools.
    /// </summary>
    public static CapabilityRecord Abridge(CapabilityRecord record)
    {
        DropCards(record);
        Shrink(record, record.Tools.OrderByDescending(tool => tool.InputSchema.Length), tool =>
        {
            tool.InputSchema = "";
            tool.Hints?.Output = "";
            tool.Abridged = true;
        });
        Shrink(record, record.Tools.Where(tool => tool.Lessons.Length > 0), tool => tool.Lessons = "");
        for (var length = ToolDefinitionValidation.MaxDescriptionBytes / 2; length >= MinDescriptionLength; length /= 2)
        {
            var longer = record.Tools.Where(tool => tool.Description.Length > length);
            Shrink(record, longer, tool => tool.Description = $"{Truncation.GetPrefix(tool.Description, length - 1)}…");
        }

        DropOthers(record);
        while (!Fits(record))
        {
            record.Tools.RemoveAt(record.Tools.Count - 1);
        }

        return record;
    }

    /// <summary>Splits a circle's record into the record itself and further pages with the tools that do not fit. No tool is abridged.</summary>
    public static List<CapabilityRecord> Paginate(CapabilityRecord record)
    {
        DropCards(record);
        var tools = record.Tools.ToList();
        record.Tools.Clear();
        DropOthers(record);
        List<CapabilityRecord> pages = [record];
        foreach (var tool in tools)
        {
            pages[^1].Tools.Add(tool);
            if (!Fits(pages[^1]))
            {
                pages[^1].Tools.RemoveAt(pages[^1].Tools.Count - 1);
                pages.Add(new CapabilityRecord { Page = (uint)pages.Count, Tools = { tool } });
            }
        }

        record.FurtherPages = (uint)pages.Count - 1;
        return pages;
    }

    private static bool Fits(CapabilityRecord record) => record.CalculateSize() <= MaxBytes - EnvelopeOverhead;

    private static void Shrink(CapabilityRecord record, IEnumerable<ToolDescriptor> tools, Action<ToolDescriptor> shrink)
    {
        var excess = record.CalculateSize() - (MaxBytes - EnvelopeOverhead);
        foreach (var tool in tools.TakeWhile(_ => excess > 0))
        {
            excess -= tool.CalculateSize();
            shrink(tool);
            excess += tool.CalculateSize();
        }
    }

    // The hashes remain, and this peer serves the cards on request.
    private static void DropCards(CapabilityRecord record) =>
        Shrink(record, record.Tools.Where(tool => tool.AgentCard is not null).OrderByDescending(tool => tool.AgentCard.Json.Length), tool =>
            tool.AgentCard.Json = ""
        );

    private static void DropOthers(CapabilityRecord record)
    {
        while (!Fits(record) && record.Others.Count > 0)
        {
            record.Others.RemoveAt(record.Others.Count - 1);
        }

        while (!Fits(record) && record.Skills.Count > 0)
        {
            record.Skills.RemoveAt(record.Skills.Count - 1);
        }
    }

    /// <summary>Returns this peer's payment terms.</summary>
    public static PaymentTerms GetPaymentTerms(PeerIdentity identity, PeerOptions options) => AcceptedPaymentTerms.GetTerms(identity, options);

    /// <summary>Signs a public record.</summary>
    public static SignedEnvelope Seal(PeerIdentity identity, CapabilityRecord record, HybridTime time) =>
        SignedEnvelope.Seal(identity.Keys, EnvelopeTypes.Capabilities, record.ToByteArray(), time, DiscoveryLimits.RecordLifetime);

    /// <summary>
    /// Verifies a public record or digest that a provider sent itself. Returns null if it is invalid. A trusted provider's clock may be wrong.
    /// </summary>
    public static SignedEnvelope? OpenFrom(PeerId provider, ReadOnlyMemory<byte> bytes, ProviderServices peer)
    {
        var now = peer.Time.GetUtcNow();
        var skew = peer.Directory.IsTrusted(provider.ToString()) ? DiscoveryLimits.MaxMemberClockSkew : TimeSpan.Zero;
        if (bytes.Length > MaxBytes || SignedEnvelope.OpenAsSigned(bytes, out _) is not { } envelope)
        {
            return null;
        }

        if (envelope.Author != provider || envelope.Time.IsInFuture(now + skew))
        {
            return null;
        }

        var hasExpired = envelope.ExpiresMs != 0 && envelope.ExpiresMs < (ulong)(now - skew).ToUnixTimeMilliseconds();
        return hasExpired ? null : envelope;
    }

    /// <summary>
    /// Parses a capability record from a signed message that has already been verified. Returns null and sets the reason if the record is invalid.
    /// </summary>
    public static PeerCapabilities? Read(SignedEnvelope envelope, out string reason)
    {
        reason = "";
        if (envelope.Type != EnvelopeTypes.Capabilities)
        {
            reason = $"expected a capability record, but the envelope has type {envelope.Type}";
            return null;
        }

        try
        {
            var record = CapabilityRecord.Parser.ParseFrom(envelope.Payload.Span);
            if (record.Tools.Count > ToolLimits.MaxTools || record.Others.Count > ToolLimits.MaxTools || record.Addresses.Count > MaxAddresses)
            {
                reason = "the record has too many tools, skills, agents or addresses";
                return null;
            }

            return ToCapabilities(record, envelope);
        }
        catch (InvalidProtocolBufferException e)
        {
            reason = "the payload is not a valid capability record: " + e.Message;
            return null;
        }
    }

    private static PeerCapabilities ToCapabilities(CapabilityRecord record, SignedEnvelope envelope)
    {
        var tools = record
            .Tools.Select(ToolDescriptors.FromWire)
            .OfType<ToolDefinition>()
            .DistinctBy(t => t.Name)
            .Select(t => t with { Audience = envelope.Audience })
            .ToList();
        var addresses = record.Addresses.Select(ParseAddress).OfType<Multiaddr>();
        var models = record.Models.Take(ToolLimits.MaxModels).Select(model => ModelOffer.FromWire(model, envelope.Audience)).OfType<ModelOffer>();
        var described = record
            .Others.Select(o => ToolDefinitionValidation.Normalize(new DescribedCapability(o.Type, o.Name, o.Description, [.. o.Tags])).Capability)
            .OfType<DescribedCapability>()
            .DistinctBy(d => d.Path)
            .Select(d => d with { Audience = envelope.Audience });

        return new PeerCapabilities(
            envelope.Author,
            record.Sequence,
            tools,
            [.. addresses],
            record.Payment,
            record.Binding,
            envelope.Id,
            GetLiveUntil(envelope)
        )
        {
            Models = [.. models],
            Described = [.. described],
            FurtherPages = record.FurtherPages,
            Page = record.Page,
        };
    }

    private static Multiaddr? ParseAddress(string text) => Multiaddr.TryParse(text, out var address) ? address : null;
}

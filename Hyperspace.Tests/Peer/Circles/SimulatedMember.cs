using Google.Protobuf;
using Hyperspace.Actors.Network.Circles;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Circles;

/// <summary>The pure state of a peer, which exchanges its membership log only when a test says so.</summary>
internal sealed class SimulatedMember
{
    private static readonly System.Collections.Concurrent.ConcurrentDictionary<ByteString, KeyPair> TicketKeys = new();
    private readonly HashSet<ByteString> _keysSeen = [];

    public SimulatedMember(Random random, string name = "peer")
    {
        byte[] NextKey() => [.. Enumerable.Range(0, MembershipLog.KeyBytes).Select(_ => (byte)random.Next(256))];
        var counter = 0u;
        (Keys, Profile) = (KeyPair.FromSeed(NextKey()), new MemberProfile { DisplayName = name, Version = "hyperspace/0.1.0" });
        State = new CirclesState(Keys.PeerId.ToString()) { Now = DateTimeOffset.UnixEpoch.AddYears(56) };
        Signer = new EntrySigner(
            entry => SignedEnvelope.Seal(Keys, EnvelopeTypes.CircleEntry, entry.ToByteArray(), new HybridTime(1ul << 41, counter++), null, Audience.Private),
            NextKey
        );
    }

    public CirclesState State { get; private set; }

    public KeyPair Keys { get; }

    public MemberProfile Profile { get; }

    public EntrySigner Signer { get; }

    public string Id => State.Self;

    public LocalCircle Circle => State.Circles.Single();

    public MembershipLog Log => Circle.Log;

    public List<SignedEnvelope> Entries => [.. State.Circles.SelectMany(circle => circle.Log.Entries).Select(entry => entry.Envelope)];

    public bool IsActive => State.Active.Any();

    public bool Knows(byte[] key) => _keysSeen.Contains(ByteString.CopyFrom(key));

    public void Pass(TimeSpan time) => State = State with { Now = State.Now + time };

    public void Create(string recovery = "") => Execute(State.Create("team", Profile, recovery, Signer));

    public void SetRole(SimulatedMember other, CircleRole role) => Execute(State.SetRole("team", new(role, [other.Id]), ["01"], null, Signer));

    public void Retire(SimulatedMember other) => Execute(State.SetRole("team", new(CircleRole.None, [other.Id]) { IsRetirement = true }, ["01"], null, Signer));

    /// <summary>Returns the request with which this peer redeems a ticket.</summary>
    public Applicant Apply(ByteString ticket) => new(ticket, ByteString.CopyFrom(TicketKeys[ticket].Sign(Keys.PeerId.Bytes.Span)), Id, Profile);

    public ByteString InviteDevice() => Invite(person: Log.Roster.Find(Id)?.Person);

    public void Promote(SimulatedMember other) => SetRole(other, CircleRole.Admin);

    public void Remove(SimulatedMember other) => SetRole(other, CircleRole.None);

    public void Leave() => Execute(State.Leave("team", "02", Signer));

    public ByteString Invite(bool isReusable = false, bool canWrite = true, TimeSpan? stay = null, string? person = null)
    {
        var keys = KeyPair.FromSeed(Signer.CreateKey());
        var key = ByteString.CopyFrom(keys.PublicKey.Raw.Span);
        TicketKeys[key] = keys;
        Execute(State.Invite(new("team", TimeSpan.FromHours(1), isReusable, canWrite, stay, person), key, Signer));
        return key;
    }

    public void Admit(SimulatedMember other) => Admit(other, Invite());

    /// <summary>Returns the message of the refusal, or null.</summary>
    public string? Admit(SimulatedMember other, ByteString ticket) =>
        Execute(State.Admit(other.Apply(ticket), "", Signer, out var pass))
        ?? other.Execute(other.State.Join(Id, other.Receive(Entries), Circle.GetCheckpoint(State.Now), pass, other.Signer));

    /// <summary>Signs an entry without the checks that an honest peer makes.</summary>
    public SignedEnvelope Forge(CircleEntry entry, MembershipLog? after = null) => Signer.Sign((after ?? Log).WithParents(entry));

    /// <summary>Exchanges logs if this peer would dial the other peer.</summary>
    public void SyncWith(SimulatedMember other)
    {
        if (State.Circles is [var circle] && other.State.Circles.Count > 0 && other != this)
        {
            var contacts = circle.GetPeersToNotify(Id, State.Now).Concat(IsActive || circle.HasLeft ? Log.Roster.Members : []);
            if (contacts.Any(contact => contact.PeerId == other.Id))
            {
                other.SendTo(this);
                other.SendTo(this, SendTo(other));
            }
        }
    }

    public void Deliver(SimulatedMember other, IEnumerable<SignedEnvelope> entries) =>
        other.Execute(other.State.Merge(Log.Id, Id, other.Receive(entries), other.Signer));

    /// <summary>Applies a decision. Returns the message of the refusal, or null.</summary>
    public string? Execute(Reply<CircleEvent[]> decision)
    {
        // Each event passes through the journal format, as it does after a restart.
        var format = CirclesJournal.Format;
        foreach (var evt in decision.Value ?? [])
        {
            State = State.Apply((CircleEvent)format.FromBytes(format.GetManifest(evt), format.ToBytes(evt)));
            Receive((evt as CircleEvents.LogExtended)?.Entries ?? Entries);
        }

        return decision.Refusal?.Message;
    }

    private List<SignedEnvelope> SendTo(SimulatedMember other, params List<SignedEnvelope> offered)
    {
        List<SignedEnvelope> entries = [.. Circle.GetEntriesFor(other.Id, other.Circle.Pass, other.Log.Summarize(), offered, State.Now) ?? []];
        Deliver(other, entries);
        return entries;
    }

    private List<SignedEnvelope> Receive(IEnumerable<SignedEnvelope> entries)
    {
        var received = entries.ToList();
        _keysSeen.UnionWith(received.Select(envelope => CircleEntry.Parser.ParseFrom(envelope.Payload.Span)).Select(entry => entry.Create?.Key ?? entry.Key));
        return received;
    }
}

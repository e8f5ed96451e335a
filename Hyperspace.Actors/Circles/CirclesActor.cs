using System.Security.Cryptography;
using Akka.Actor;
using Akka.Event;
using Akka.Persistence;
using Google.Protobuf;
using Hyperspace.Actors.Circles.Membership;
using Hyperspace.Actors.Circles.Sync;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Circles;

/// <summary>Persists this peer's circles, tickets and trust settings. <see cref="CirclesState"/> makes the decisions.</summary>
internal sealed class CirclesActor : JournaledActor
{
    /// <summary>The reply to a command that could not be persisted.</summary>
    public static readonly Refusal JournalFailed = new(
        ErrorCodes.JournalFailed,
        "The change could not be persisted, and nothing was changed. Check the disk or the database, then retry."
    );

    private readonly CircleServices _services;
    private readonly EntrySigner _signer;
    private CirclesState _state;

    public CirclesActor(CircleServices services)
        : base("circles", Journals.Default)
    {
        (_services, _state) = (services, new CirclesState(services.Identity.PeerId.ToString()));
        _signer = new EntrySigner(
            entry => SignedEnvelope.Seal(services.Identity.Keys, EnvelopeTypes.CircleEntry, entry.ToByteArray(), services.Clock.Next(), null, Audience.Private),
            () => RandomNumberGenerator.GetBytes(MembershipLog.KeyBytes)
        );
        var circles = services.Circles;
        Recover<ICircleEvent>(evt => _state = _state.Apply(evt));
        Recover<RecoveryCompleted>(_ => circles.Update(_state));

        Command<CircleCommands.Create>(m => Execute(_state.Create(m.Name, services.Membership.Profile, _signer), () => GetView(m.Name)));
        Command<CircleCommands.Invite>(m =>
        {
            if (services.Rendezvous.WaitForAddressAsync() is { IsCompleted: false } waiting)
            {
                waiting.PipeTo(Self, Sender, success: () => new ReadyToInvite(m));
            }
            else
            {
                Invite(m);
            }
        });
        Command<ReadyToInvite>(m => Invite(m.Command));
        Command<CircleCommands.Join>(m => services.Membership.JoinAsync(m.Ticket).PipeTo(Sender, success: reply => reply.ToMessage()));
        Command<CircleCommands.Promote>(m => ExecuteAndAnnounce(m.Name, _state.Promote(m, _signer), () => GetView(m.Name)));
        Command<CircleCommands.Remove>(m => ExecuteAndAnnounce(m.Name, _state.Remove(m, _signer), () => GetView(m.Name)));
        Command<CircleCommands.Leave>(m => ExecuteAndAnnounce(m.Name, _state.Leave(m.Name, _signer), circles.ToList));
        Command<CircleCommands.SetDefault>(m => Execute(_state.SetDefault(m), circles.ToList));
        Command<CircleCommands.Configure>(Configure);
        Command<CircleCommands.SetRelation>(m => Execute(_state.SetRelation(m), circles.ToList));
        Command<CircleCommands.Get>(m => Sender.Tell(GetView(m.Name)));
        Command<CircleCommands.List>(_ => Sender.Tell(circles.ToList()));

        Command<CircleMessages.Admit>(m => Execute(_state.Admit(m.TicketId, m.PeerId, m.Profile, services.Time.GetUtcNow(), _signer), Done));
        Command<CircleMessages.Adopt>(m => Execute(_state.Join(m.Inviter, m.Entries, _signer), () => circles.ToView(_state.Find(m.Entries[0].Id)!)));
        Command<CircleMessages.Merge>(m => Execute(_state.Merge(m.CircleId, m.Sender, m.Entries, _signer), Done));
        Command<CircleMessages.Forget>(m =>
            Execute(_state.Find(m.CircleId) is { HasLeft: true } ? [new CircleEvents.Forgotten(m.CircleId)] : Array.Empty<ICircleEvent>(), Done)
        );
    }

    protected override object WriteFailedReply => JournalFailed;

    private static CircleMessages.Done Done() => new();

    private object GetView(string name) => _state.FindByName(name) is { } circle ? _services.Circles.ToView(circle) : CirclesState.NotFound(name);

    private void Configure(CircleCommands.Configure configure)
    {
        var decision = _state.Configure(configure, _signer);
        if (configure.ReviewsLessons is null)
        {
            Execute(decision, () => GetView(configure.Name));
        }
        else
        {
            ExecuteAndAnnounce(configure.Name, decision, () => GetView(configure.Name));
        }
    }

    private void Invite(CircleCommands.Invite invite)
    {
        var now = _services.Time.GetUtcNow();
        var ticket = new CircleTicket
        {
            Inviter = ByteString.CopyFrom(_services.Identity.PeerId.Bytes.Span),
            Addresses = { Tickets.SelectAddresses(_services.Network.ListenAddresses) },
            Secret = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(Tickets.SecretBytes)),
            ExpiresS = (ulong)(now + invite.Lifetime).ToUnixTimeSeconds(),
        };
        Execute(_state.Invite(invite, Tickets.GetId(ticket.Secret.Span), now), () => new TicketIssued(Tickets.Format(ticket), now + invite.Lifetime));
    }

    private void Execute(Reply<ICircleEvent[]> decision, Func<object> createReply) => Execute(decision, (IActorRef replyTo) => replyTo.Tell(createReply()));

    /// <summary>
    /// Executes a membership change, and replies only after the connected members have received it. After the reply, none of them sends data to a removed
    /// member.
    /// </summary>
    private void ExecuteAndAnnounce(string name, Reply<ICircleEvent[]> decision, Func<object> createReply)
    {
        var circle = _state.FindByName(name);
        Execute(decision, (IActorRef replyTo) =>
        {
            var reply = createReply();
            var members = _services
                .Network.ConnectedPeers.Union(_services.Network.LimitedPeers)
                .Where(peer => circle!.Log.FindMember(peer.ToString()) is not null);
            Task.WhenAll(members.Select(peer => AnnounceAsync(circle!.Id, peer))).PipeTo(replyTo, success: () => reply);
        });
    }

    private async Task AnnounceAsync(string circleId, PeerId member)
    {
        var log = Log;
        try
        {
            await _services.Membership.ExchangeLogsAsync(circleId, member).ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            log.Info("Failed to send a membership change to {0}: {1} The member receives it with the next sync.", member, e.Message);
        }
    }

    private void Execute(Reply<ICircleEvent[]> decision, Action<IActorRef> reply)
    {
        var replyTo = Sender;
        if (decision.IsRefused)
        {
            replyTo.Tell(decision.Refusal);
        }
        else if (decision.Value.Length == 0)
        {
            reply(replyTo);
        }
        else
        {
            PersistAllFor(
                replyTo,
                decision.Value,
                evt => _state = _state.Apply(evt),
                () =>
                {
                    _services.Circles.Update(_state);
                    reply(replyTo);
                }
            );
        }
    }

    private sealed record ReadyToInvite(CircleCommands.Invite Command);
}

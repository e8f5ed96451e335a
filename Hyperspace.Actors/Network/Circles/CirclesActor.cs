using System.Security.Cryptography;
using Akka.Actor;
using Akka.Event;
using Akka.Persistence;
using Google.Protobuf;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Network.Circles.Sync;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Network.Circles;

/// <summary>Persists this peer's circles and trust settings. <see cref="CirclesState"/> makes the decisions.</summary>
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
        _services = services;
        _state = new CirclesState(services.Identity.PeerId.ToString());
        _signer = CreateSigner(services.Identity.Keys);
        Recover<CircleEvent>(evt => _state = _state.Apply(evt));
        Recover<RecoveryCompleted>(_ => services.Circles.Update(_state));

        Command<CircleCommands.Create>(Create);
        Command<CircleCommands.Invite>(InviteWhenReachable);
        Command<CircleCommands.ListTickets>(m => Execute(State.AsMember(m.Name, _ => Array.Empty<CircleEvent>()), () => ListTickets(m.Name)));
        Command<CircleCommands.Revoke>(m => ExecuteAndAnnounce(m.Name, State.Revoke(m, _signer), () => ListTickets(m.Name)));
        Command<CircleCommands.Join>(m => services.Joins.JoinAsync(m).PipeTo(Sender, success: reply => reply.ToMessage()));
        Command<CircleCommands.SetRole>(SetRole);
        Command<CircleCommands.Recover>(RecoverCircle);
        Command<CircleCommands.ReplaceRecoveryKey>(m => ReplaceRecoveryKey(m.Name));
        Command<CircleCommands.Leave>(m => Leave(m.Name));
        Command<CircleCommands.SetDefault>(m => Execute(State.SetDefault(m), GetList));
        Command<CircleCommands.Configure>(Configure);
        Command<CircleCommands.SetRelation>(m => Execute(State.SetRelation(m), GetList));
        Command<CircleCommands.Get>(m => Sender.Tell(GetView(m.Name)));
        Command<CircleCommands.List>(_ => Sender.Tell(GetList()));

        Command<Continue>(m => m.Action());
        Command<CircleMessages.Admit>(m => Admit(m.Applicant));
        Command<CircleMessages.Adopt>(Adopt);
        Command<CircleMessages.Defer>(m => Execute(State.DeferJoin(m.Join), Done));
        Command<CircleMessages.Merge>(m => Execute(State.Merge(m.CircleId, m.Sender, m.Entries, _signer), Done));
        Command<CircleMessages.Forget>(m => Forget(m.CircleId));
    }

    protected override object WriteFailedReply => JournalFailed;

    private CirclesState State => _state with { Now = _services.Time.GetUtcNow() };

    private static CircleMessages.Done Done() => new();

    private static string GetPublicId(string recoveryKey)
    {
        using var keys = Tickets.GetRecoveryKeys(recoveryKey);
        return keys.PeerId.ToString();
    }

    private EntrySigner CreateSigner(KeyPair keys) =>
        new(
            entry => SignedEnvelope.Seal(keys, EnvelopeTypes.CircleEntry, entry.ToByteArray(), _services.Clock.Next(), null, Audience.Private),
            () => RandomNumberGenerator.GetBytes(MembershipLog.KeyBytes)
        );

    private CircleList GetList() => _services.Circles.ToList(ToView) with { PendingJoins = [.. _state.Joins.Select(SyncHealth.Describe)] };

    private object GetView(string name) => _state.FindByName(name) is { } circle ? ToView(circle) : CirclesState.NotFound(name);

    private CircleView ToView(LocalCircle circle)
    {
        var view = _services.Circles.ToView(circle);
        view = view with
        {
            Members = [.. view.Members.Select(member => member with { LastSync = _services.Syncs.Find(circle.Id, member.PeerId) })],
            Problems = [.. _services.Health.GetProblems(circle), .. _services.Health.GetCredentialProblems(circle)],
        };
        try
        {
            var withheld = _services.Store.ListText(circle.Id, RecordStatus.Withheld).CountBy(row => row.Author);
            return view with
            {
                Records = _services.Records.GetItems(circle.Id).Count,
                Problems = [.. view.Problems, .. _services.Health.Explain(circle, withheld), .. _services.SyncHealth.GetProblems(circle)],
            };
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            var unreadable = new CircleProblem(IsBroken: true, $"Failed to read the records of '{circle.Name}': {e.Message}", "Check the disk.");
            return view with { Problems = [.. view.Problems, unreadable] };
        }
    }

    private TicketList ListTickets(string name)
    {
        var circle = _state.FindByName(name)!;
        var names = _services.Circles.GetNames(circle);
        return new([
            .. from entry in circle.Log.Roster.GetOpenTickets(State.Now)
            orderby entry.Index
            let ticket = entry.Content.Ticket
            let role = AdmissionRules.GetRole(ticket)
            select new TicketView(
                Tickets.GetId(ticket.Key),
                names.GetName(entry.Author)!,
                role,
                Tickets.ToTime(ticket.ExpiresS),
                ticket.IsReusable,
                ticket.GuestS > 0
            ),
        ]);
    }

    private void Create(CircleCommands.Create create)
    {
        var recoveryKey = Tickets.CreateRecoveryKey();
        var decision = State.Create(create.Name, _services.Membership.Profile, GetPublicId(recoveryKey), _signer);
        Execute(decision, () => new CircleCreated(ToView(_state.FindByName(create.Name)!), recoveryKey));
    }

    private void Leave(string name)
    {
        // A dry run finds the circle. The decision is repeated once the list of accepted records is published.
        var circle = State.Leave(name, accepted: "", _signer).Value is [.., CircleEvents.Left left] ? left.CircleId : null;
        List<string> writable = circle is not null && _services.Exchange.CanWrite(Audience.ForCircle(circle)) ? [circle] : [];
        RunThenContinue(writable, ListOwnRecordsAsync, lists => ExecuteAndAnnounce(name, State.Leave(name, lists.FirstOrDefault(""), _signer), GetList));

        // The circle accepts only the listed records, so the remaining counts go first.
        async Task<Reply<string>> ListOwnRecordsAsync(string circleId)
        {
            await _services.Usage.PublishAsync().ConfigureAwait(false);
            return await _services.Moderation.ListAcceptedAsync(circleId, _state.Self).ConfigureAwait(false);
        }
    }

    private void Forget(string circleId)
    {
        CircleEvent[] events = State.Find(circleId) is { HasLeft: true } ? [new CircleEvents.Forgotten(circleId)] : [];
        Execute(events, Done);
    }

    private void Configure(CircleCommands.Configure set)
    {
        var decision = State.Configure(set, _signer);
        if (decision.IsRefused || set.ReviewsLessons is null)
        {
            Execute(decision, () => GetView(set.Name));
            return;
        }

        void Apply() => ExecuteAndAnnounce(set.Name, State.Configure(set, _signer), () => GetView(set.Name));
        if (set.ReviewsLessons == true && _state.FindByName(set.Name) is { Log.Roster.IsReviewed: false } circle)
        {
            RunThenContinue([circle.Id], _services.Moderation.ApproveCurrentAsync, _ => Apply());
        }
        else
        {
            Apply();
        }
    }

    private void InviteWhenReachable(CircleCommands.Invite invite) =>
        _services.Rendezvous.WaitForAddressAsync().PipeTo(Self, Sender, success: () => new Continue(() => Invite(invite)));

    private void Invite(CircleCommands.Invite invite)
    {
        if (_state.FindByName(invite.Name) is { } circle && invite.DeviceOf is { } name)
        {
            var owner = _services.Circles.GetNames(circle).Resolve(name == CircleCommands.Me ? _state.Self : name, peer => peer.HasSeat);
            if (owner.IsRefused)
            {
                Sender.Tell(owner.Refusal);
                return;
            }

            invite = invite with { DeviceOf = owner.Value[0].Person };
        }

        var secret = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(Tickets.SecretBytes));
        using var keys = Tickets.GetKeys(secret);
        var key = ByteString.CopyFrom(keys.PublicKey.Raw.Span);
        Execute(State.Invite(invite, key, _signer), (IActorRef replyTo) =>
        {
            var issuing = _state.FindByName(invite.Name)!;
            AnnounceTicketAsync(issuing).PipeTo(replyTo, success: informed => _services.Joins.CreateTicket(issuing, secret, informed));
        });
    }

    private void Admit(Applicant applicant)
    {
        var decision = State.Admit(applicant, accepted: "", _signer, out var pass);
        var circle = decision.Value is [_, ..] ? State.FindByTicket(applicant.Ticket) : null;
        if (circle is null || circle.Log.Roster.Find(applicant.PeerId) is null)
        {
            Execute(decision, () => new CircleMessages.Admitted(pass));
            return;
        }

        // The applicant was admitted before, so its new role may void its records.
        var role = AdmissionRules.GetRole(circle.Log.Roster.Tickets[applicant.Ticket].Content.Ticket);
        PrepareRole(circle, new RoleChange(role, [applicant.PeerId]), lists =>
            Execute(State.Admit(applicant, lists.Single(), _signer, out _), () => new CircleMessages.Admitted(null))
        );
    }

    private void Adopt(CircleMessages.Adopt log)
    {
        var id = log.Entries[0].Id;
        var decision = State.Join(log.Sender, log.Entries, log.Checkpoint, log.Pass, _signer);
        Execute(State.CompleteJoin(decision, id, log.ReplacesUnused), () => ToView(State.Find(id)!));
    }

    private void RecoverCircle(CircleCommands.Recover recover)
    {
        if (recover.From is null)
        {
            using var keys = Tickets.GetRecoveryKeys(recover.RecoveryKey);
            ExecuteRecovery(State.Recover(recover.Name, _services.Membership.Profile, CreateSigner(keys), _signer), () => _state.FindByName(recover.Name)!);
            return;
        }

        RunThenContinue(
            [recover.From],
            address => _services.Joins.FetchLogAsync(address, recover.RecoveryKey),
            logs =>
            {
                var log = logs.Single();
                using var keys = Tickets.GetRecoveryKeys(recover.RecoveryKey);
                var decision = State.RecoverFrom(log.Entries, log.Checkpoint, _services.Membership.Profile, CreateSigner(keys), _signer);
                ExecuteRecovery(decision, () => _state.Find(log.Entries[0].Id)!);
            }
        );
    }

    // Only the members can know that the key was replaced, so the reply waits for them.
    private void ExecuteRecovery(Reply<CircleEvent[]> decision, Func<LocalCircle> getCircle) => Execute(decision, (IActorRef replyTo) =>
        {
            var circle = getCircle();
            var members = circle.Log.Roster.Members.Where(member => member.PeerId != _state.Self).Select(member => PeerId.Parse(member.PeerId));
            var report = new Continue(() => Execute(State.AsMember(circle.Name, _ => Array.Empty<CircleEvent>()), () => GetView(circle.Name)));
            Task.WhenAll(members.Select(peer => AnnounceAsync(circle.Id, peer))).PipeTo(Self, replyTo, success: _ => report);
        });

    private void ReplaceRecoveryKey(string name)
    {
        var key = Tickets.CreateRecoveryKey();
        ExecuteAndAnnounce(name, State.ReplaceRecoveryKey(name, GetPublicId(key), _signer), () => new CircleChanged(ToView(_state.FindByName(name)!), [], key));
    }

    private Reply<RoleChange> Plan(CircleCommands.SetRole set)
    {
        if (_state.FindByName(set.Name) is not { } circle)
        {
            return CirclesState.NotFound(set.Name);
        }

        var plan = RoleChange.Plan(set, circle.Log.Roster, _services.Circles.GetNames(circle), _state.Self, State.Now);
        if (plan.Value is not { } change)
        {
            return plan;
        }

        // A dry run with empty record lists finds a refusal before anything is published.
        var dryRun = State.SetRole(set.Name, change, change.Peers.Select(_ => ""), recovery: null, _signer);
        return dryRun.Refusal is { } refusal ? refusal : plan;
    }

    private void SetRole(CircleCommands.SetRole set)
    {
        var plan = Plan(set);
        if (plan.IsRefused)
        {
            Sender.Tell(plan.Refusal);
            return;
        }

        PrepareRole(_state.FindByName(set.Name)!, plan.Value, lists =>
        {
            // The person may have added a device while the lists were published.
            if (Plan(set).Value is { } current && current.Peers.SequenceEqual(plan.Value.Peers))
            {
                ChangeRoles(_state.FindByName(set.Name)!, current, lists);
            }
            else
            {
                SetRole(set);
            }
        });
    }

    private void ChangeRoles(LocalCircle before, RoleChange change, IEnumerable<string> lists)
    {
        var key = change.ExposesRecoveryKey ? Tickets.CreateRecoveryKey() : null;
        var decision = State.SetRole(before.Name, change, lists, recovery: key is null ? null : GetPublicId(key), _signer);
        ExecuteAndAnnounce(before.Name, decision, () =>
        {
            var after = _state.Find(before.Id)!;
            var connected = _services.Network.ConnectedPeers.Concat(_services.Network.LimitedPeers).Select(peer => peer.ToString());
            var report = new ChangeReport(after.Name, before.Log.Roster, after.Log.Roster, _services.Circles.GetNames(after), State.Now);
            return new CircleChanged(ToView(after), report.Describe(change, connected), key);
        });
    }

    /// <summary>Preserves what a new role would void: the records of a peer that stops writing, and the decisions of an admin that becomes a member.</summary>
    private void PrepareRole(LocalCircle circle, RoleChange change, Action<IEnumerable<string>> next) =>
        RunThenContinue([.. change.Peers], peer => PreserveAsync(circle, peer, change.Role), next);

    private async Task<Reply<string>> PreserveAsync(LocalCircle circle, string peer, CircleRole newRole)
    {
        var oldRole = circle.Log.Roster.Find(peer)?.WritingRole;
        var stopsWriting = oldRole > CircleRole.None && newRole < CircleRole.Member;
        if (stopsWriting)
        {
            return await _services.Moderation.ListAcceptedAsync(circle.Id, peer).ConfigureAwait(false);
        }

        var stopsModerating = oldRole == CircleRole.Admin && newRole == CircleRole.Member;
        if (stopsModerating && await _services.Moderation.RenewAsync(circle.Id, peer).ConfigureAwait(false) is { Refusal: { } refusal })
        {
            return refusal;
        }

        return "";
    }

    /// <summary>Runs an operation for each subject, and then continues in the actor.</summary>
    private void RunThenContinue<T>(List<string> subjects, Func<string, Task<Reply<T>>> run, Action<IEnumerable<T>> next)
        where T : class
    {
        Continue Refuse(Refusal refusal) => new(() => Sender.Tell(refusal));
        Continue Finish(Reply<T>[] replies) =>
            replies.FirstOrDefault(reply => reply.IsRefused).Refusal is { } refusal ? Refuse(refusal) : new(() => next(replies.Select(reply => reply.Value!)));

        Task.Run(() => Task.WhenAll(subjects.Select(run)))
            .PipeTo(Self, Sender, Finish, e => Refuse(JournalFailed with { Message = $"{e.Message} {JournalFailed.Message}" }));
    }

    private void Execute(Reply<CircleEvent[]> decision, Func<object> createReply) => Execute(decision, (IActorRef replyTo) =>
        {
            var reply = createReply();
            PeerCluster.WaitUntilAppliedAsync(Context.System).PipeTo(replyTo, Self, () => reply);
        });

    /// <summary>
    /// Executes a membership change, and replies only after the local views and the connected members have received it. After the reply, none of
    /// them sends data to a removed member.
    /// </summary>
    private void ExecuteAndAnnounce(string name, Reply<CircleEvent[]> decision, Func<object> createReply)
    {
        var circle = _state.FindByName(name);
        Execute(decision, (IActorRef replyTo) =>
        {
            var reply = createReply();
            var announcing = Task.WhenAll(circle is null ? [] : AnnounceToMembers(circle).Values);
            Task.WhenAll(announcing, _services.Exchange.WaitForViewsAsync(), PeerCluster.WaitUntilAppliedAsync(Context.System))
                .PipeTo(replyTo, success: () => reply);
        });
    }

    /// <summary>Returns the IDs of the members that have received a new ticket in time. The ticket itself carries its log entry to the others.</summary>
    private async Task<IEnumerable<string>> AnnounceTicketAsync(LocalCircle circle)
    {
        var announcements = AnnounceToMembers(circle);
        Task all = Task.WhenAll(announcements.Values);
        await all.WaitAsync(CircleLimits.MaxTicketWait, _services.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return [.. announcements.Where(member => member.Value is { IsCompletedSuccessfully: true, Result: true }).Select(member => member.Key)];
    }

    /// <summary>Sends the log to the connected members. Returns whether each has received it, by its ID.</summary>
    private Dictionary<string, Task<bool>> AnnounceToMembers(LocalCircle circle)
    {
        var connected = _services.Network.ConnectedPeers.Union(_services.Network.LimitedPeers);
        var members = connected.Where(peer => _services.Circles.IsMember(circle, peer.ToString()));
        return members.ToDictionary(peer => peer.ToString(), peer => AnnounceAsync(circle.Id, peer));
    }

    private async Task<bool> AnnounceAsync(string circleId, PeerId member)
    {
        var log = Log;
        try
        {
            await _services.Membership.ExchangeLogsAsync(circleId, member).ConfigureAwait(false);
            return true;
        }
        catch (RpcException e)
        {
            log.Info("Failed to send a membership change to {0}: {1} The member receives it with the next sync.", member, e.Message);
            return false;
        }
    }

    private void Execute(Reply<CircleEvent[]> decision, Action<IActorRef> reply)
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
                    PublishState();
                    reply(replyTo);
                }
            );
        }
    }

    private void PublishState()
    {
        var before = _services.Circles.State.Active.Select(circle => circle.Id).ToList();
        _services.Circles.Update(_state);
        foreach (var lost in _state.Circles.Where(circle => !circle.HasLeft && before.Contains(circle.Id) && !State.IsActive(circle)))
        {
            Log.Warning("{0} Ask an admin of the circle for a new ticket.", lost.DescribeEnd(_state.Self));
        }
    }

    private sealed record Continue(Action Action);
}

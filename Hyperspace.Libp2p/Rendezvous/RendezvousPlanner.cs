using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Rendezvous;

/// <summary>A snapshot of the switch's state, used as input to the planner.</summary>
/// <param name="Servers">The number of DHT servers with an outbound connection.</param>
/// <param name="Neighbors">The connected peers that support the neighbor protocol, including those on a limited relay connection.</param>
/// <param name="DialedNeighbors">The number of neighbors outside the LAN with an outbound connection.</param>
/// <param name="Addresses">The addresses to announce.</param>
internal sealed record RendezvousView(int Servers, IReadOnlySet<PeerId> Neighbors, int DialedNeighbors, IReadOnlyList<Multiaddr> Addresses)
{
    /// <summary>Whether the peer has stopped looking for strangers.</summary>
    public bool HasEnoughNeighbors => Neighbors.Count >= RendezvousLimits.EnoughNeighbors && DialedNeighbors >= RendezvousLimits.MinDialedNeighbors;
}

/// <summary>Work that the planner requests. Report its end with <see cref="RendezvousPlanner.Complete"/>.</summary>
internal abstract record RendezvousJob
{
    /// <summary>Dial known DHT servers, and also the bootstrap nodes if <paramref name="UsesList"/> is true. The result is the number that responded.</summary>
    public sealed record Bootstrap(bool UsesList) : RendezvousJob;

    /// <summary>Look up a random key, which connects to servers that may offer a relay. The result is the number that responded.</summary>
    public sealed record Explore : RendezvousJob;

    /// <summary>Publish addresses under today's key. The result is the number of servers that accepted them.</summary>
    public sealed record Announce(RendezvousTopic Topic, IReadOnlyList<Multiaddr> Addresses, bool IsRenewal) : RendezvousJob;

    /// <summary>Read the providers of today's and yesterday's key. The result is the largest number of providers in a response.</summary>
    public sealed record Lookup(RendezvousTopic Topic) : RendezvousJob;
}

/// <summary>Decides when to connect to the public DHT, announce and look up. This type does no I/O and is not thread-safe.</summary>
/// <param name="random">Returns a random value in [0, 1).</param>
internal sealed class RendezvousPlanner(Func<double> random)
{
    /// <summary>
    /// The maximum interval between announcements. kubo retains a provider record for two days, but drops the provider's addresses 15 minutes after the
    /// provider disconnects.
    /// </summary>
    public static readonly TimeSpan AnnounceInterval = TimeSpan.FromMinutes(12);

    // A new connection wakes the planner. This interval bounds the time until it notices a lost one.
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(5);

    private readonly RetrySchedule _bootstrap = new(TimeSpan.FromMinutes(2));
    private readonly RetrySchedule _explore = new(RendezvousLimits.MaxLookupInterval, quickAttempts: 1);
    private readonly OrderedDictionary<string, TopicState> _topics = [];
    private RendezvousView? _previous;
    private bool? _serversRespond;
    private int _running;

    /// <summary>Whether any topic is announced.</summary>
    public bool Announces => _topics.Values.Any(state => state.Topic.IsAnnounced);

    /// <summary>Replaces the topics. Earlier topics have priority. An existing topic keeps its schedule, unless it now lists an additional peer.</summary>
    public void SetTopics(IEnumerable<RendezvousTopic> topics, DateTimeOffset now)
    {
        var old = _topics.ToDictionary();
        _topics.Clear();
        foreach (var topic in topics.DistinctBy(topic => topic.Id))
        {
            var state = old.GetValueOrDefault(topic.Id) ?? new TopicState(topic);
            _topics[topic.Id] = state;
            if (HasNewPeer(topic, state.Topic))
            {
                state.Lookup.Restart(now);
            }

            state.Topic = topic;
        }
    }

    /// <summary>Discards all backoff, because earlier failures say nothing about the new network.</summary>
    public void OnNetworkChanged(DateTimeOffset now)
    {
        _bootstrap.Restart(now);
        RestartQueries(now);
    }

    /// <summary>Returns the jobs to start, and the time after which to call this method again.</summary>
    public (IReadOnlyList<RendezvousJob> Jobs, TimeSpan Wait) Plan(RendezvousView view, DateTimeOffset now)
    {
        NoticeChanges(view, now);
        var jobs = new List<RendezvousJob>();
        var wait = MaxWait;
        if ((view.Servers < RendezvousLimits.MinServers || _serversRespond == false) && TryStart(_bootstrap))
        {
            jobs.Add(new RendezvousJob.Bootstrap(UsesList: view.Servers == 0 || _serversRespond != true));
        }

        if (view.Servers == 0)
        {
            return (jobs, wait);
        }

        if ((view.Addresses.Count == 0 || _serversRespond != true) && TryStart(_explore))
        {
            jobs.Add(new RendezvousJob.Explore());
        }

        PlanTopics(view, now, jobs, TryStart);
        return (jobs, wait);

        bool TryStart(RetrySchedule schedule)
        {
            if (schedule.IsRunning)
            {
                return false;
            }

            var remaining = schedule.GetWait(now);
            if (remaining > TimeSpan.Zero)
            {
                if (remaining < wait)
                {
                    wait = remaining;
                }

                return false;
            }

            schedule.Start();
            return true;
        }
    }

    private void PlanTopics(RendezvousView view, DateTimeOffset now, List<RendezvousJob> jobs, Func<RetrySchedule, bool> tryStart)
    {
        foreach (var state in _topics.Values)
        {
            var canAnnounce = state.Topic.IsAnnounced && view.Addresses.Count > 0;
            if (canAnnounce && _running < RendezvousLimits.MaxConcurrentJobs && tryStart(state.Announce))
            {
                // Thins out a crowded key, so that the load on its servers does not grow with the network.
                if (state.Topic.Peers is null && view.HasEnoughNeighbors && random() * state.Providers > RendezvousLimits.MaxSampledProviders)
                {
                    state.Announce.RepeatAfter(now, AnnounceInterval);
                }
                else
                {
                    _running++;
                    jobs.Add(new RendezvousJob.Announce(state.Topic, view.Addresses, state.IsVisible));
                }
            }

            if (NeedsPeers(state.Topic, view) && _running < RendezvousLimits.MaxConcurrentJobs && tryStart(state.Lookup))
            {
                _running++;
                jobs.Add(new RendezvousJob.Lookup(state.Topic));
            }
        }
    }

    /// <summary>Records that a job has ended. The meaning of the result is documented on each job type.</summary>
    public void Complete(RendezvousJob job, int result, DateTimeOffset now)
    {
        switch (job)
        {
            case RendezvousJob.Bootstrap:
                _bootstrap.BackOff(now);
                break;
            case RendezvousJob.Explore:
                _serversRespond = result > 0;
                _explore.BackOff(now);
                break;
            case RendezvousJob.Announce announce:
                _running--;
                CompleteAnnouncement(_topics.GetValueOrDefault(announce.Topic.Id), result, now);
                break;
            case RendezvousJob.Lookup lookup:
                _running--;
                if (_topics.TryGetValue(lookup.Topic.Id, out var state))
                {
                    state.Providers = result;
                    state.Lookup.BackOff(now);
                }

                break;
        }
    }

    private static bool HasNewPeer(RendezvousTopic topic, RendezvousTopic before) =>
        topic.Peers is not null && before.Peers is not null && topic.Peers.Except(before.Peers).Any();

    private static bool NeedsPeers(RendezvousTopic topic, RendezvousView view) =>
        topic.Peers is { } peers ? !peers.IsSubsetOf(view.Neighbors) : !view.HasEnoughNeighbors;

    private void CompleteAnnouncement(TopicState? state, int accepted, DateTimeOffset now)
    {
        if (accepted == 0)
        {
            // The connected servers may have stopped responding. The next exploration finds out.
            if (_serversRespond == true)
            {
                _serversRespond = null;
            }

            state?.Announce.BackOff(now);
        }
        else if (state is not null)
        {
            state.Announce.RepeatAfter(now, AnnounceInterval * (1 - random() / 4));
            if (!state.IsVisible)
            {
                // Of two peers that start together, the one that announces last is certain to find the other.
                state.IsVisible = true;
                state.Lookup.Restart(now);
            }
        }
    }

    private void NoticeChanges(RendezvousView view, DateTimeOffset now)
    {
        var previous = _previous ?? view;
        _previous = view;
        var hasLostLastServer = view.Servers == 0 && previous.Servers > 0;
        var hasFallenBelowMinimum = previous.Servers >= RendezvousLimits.MinServers && view.Servers < RendezvousLimits.MinServers;
        if (hasLostLastServer || hasFallenBelowMinimum)
        {
            _bootstrap.Restart(now);
        }

        if (view.Servers > 0 && previous.Servers == 0)
        {
            RestartQueries(now);
        }
        else if (view.Addresses.Count == 0 && previous.Addresses.Count > 0)
        {
            _explore.Restart(now);
        }

        RestartAffectedTopics(previous, view, now);
    }

    private void RestartAffectedTopics(RendezvousView previous, RendezvousView view, DateTimeOffset now)
    {
        var lost = previous.Neighbors.Except(view.Neighbors).ToList();
        var needsStrangers = (lost.Count > 0 && view.Neighbors.Count == 0) || (previous.HasEnoughNeighbors && !view.HasEnoughNeighbors);
        foreach (var state in _topics.Values)
        {
            if (state.Topic.Peers?.Overlaps(lost) ?? needsStrangers)
            {
                state.Lookup.Restart(now);
            }

            if (!state.Announce.IsRunning && !state.Addresses.SetEquals(view.Addresses))
            {
                state.Addresses = [.. view.Addresses];
                state.IsVisible = false;
                if (view.Addresses.Count > 0)
                {
                    state.Announce.Restart(now);
                }
            }
        }
    }

    private void RestartQueries(DateTimeOffset now)
    {
        _explore.Restart(now);
        foreach (var state in _topics.Values)
        {
            state.Lookup.Restart(now);
            state.Announce.Restart(now);
        }
    }

    private sealed class TopicState(RendezvousTopic topic)
    {
        public RendezvousTopic Topic { get; set; } = topic;

        public RetrySchedule Announce { get; } = new(TimeSpan.FromMinutes(5));

        public RetrySchedule Lookup { get; } = new(RendezvousLimits.MaxLookupInterval, quickAttempts: 4);

        public HashSet<Multiaddr> Addresses { get; set; } = [];

        public bool IsVisible { get; set; }

        public int Providers { get; set; }
    }
}

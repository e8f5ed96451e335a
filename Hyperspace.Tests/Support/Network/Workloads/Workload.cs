using Hyperspace.Client.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.Network.Workloads;

/// <summary>One feature's operations, and a model of their results. A model records what clients requested and observed, not a peer's own view.</summary>
internal interface IWorkloadModel
{
    /// <summary>The relative frequency of this model's operations.</summary>
    int Weight { get; }

    /// <summary>Prepares a round. No fault is active.</summary>
    Task BeginRoundAsync() => Task.CompletedTask;

    /// <summary>Runs one operation at a peer. Operations overlap with each other and with faults.</summary>
    Task RunAsync(TestPeer peer, Random random);

    /// <summary>Reconnects clients to a peer that has started.</summary>
    Task OnStartedAsync(TestPeer peer) => Task.CompletedTask;

    /// <summary>Does what a user would do after an outage, such as repeating a request. No fault is active.</summary>
    Task RecoverAsync() => Task.CompletedTask;

    /// <summary>Returns the differences between the peers and the model. They must all disappear by themselves.</summary>
    IAsyncEnumerable<string> CheckAsync();
}

/// <summary>Runs random operations on four peers under random faults. After each round, the faults end and the models judge the peers.</summary>
internal sealed class Workload
{
    private const int StepsPerRound = 36;
    private const double FaultProbability = 0.25;
    private static readonly TimeSpan RecoveryTimeout = TimeSpan.FromMinutes(10);

    private readonly TextModel[] _texts;
    private readonly KeyedNoteModel _keyedNotes;
    private IWorkloadModel[] _models;
    private int _acknowledged;
    private int _failed;

    private Workload(TestNetwork network)
    {
        Network = network;
        Admins = [network.Add("alice"), network.Add("bob")];
        Members = new MembershipModel(this, member: network.Add("carol"), stranger: network.Add("dave"));
        Audiences = new AudienceModel(this);
        Disasters = new Disasters(this);
        _texts = [new LessonModel(this), new NoteModel(this)];
        _keyedNotes = new KeyedNoteModel(this);
        _models = [Members, .. _texts, _keyedNotes, new TokenModel(this), new PurchaseModel(this), Audiences, new DoctorModel(this)];
    }

    public TestNetwork Network { get; }

    public IReadOnlyList<TestPeer> Admins { get; }

    public MembershipModel Members { get; }

    public AudienceModel Audiences { get; }

    public Disasters Disasters { get; }

    /// <summary>Runs the workload for one seed.</summary>
    public static async Task<WorkloadResult> RunAsync(int seed)
    {
        var network = await TestNetwork.OnVirtualTimeAsync(seed);
        var (workload, started) = (new Workload(network), network.Time.GetTimestamp());
        string? failure = null;
        try
        {
            await using (network)
            {
                // The models need no locks, because their code never runs in parallel.
                var serial = new TaskFactory(new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler);
                await await serial.StartNew(() => workload.RunRoundsAsync(new Random(seed)));
            }
        }
        catch (Exception e)
        {
            failure = e is ViolationException ? e.Message : e.ToString();
        }

        return new WorkloadResult(seed, workload._acknowledged, workload._failed, network.Time.GetElapsedTime(started), failure, network.History.ToString());
    }

    /// <summary>Calls a peer and records the call in the history. Returns null if the call failed, in which case it may or may not have taken effect.</summary>
    public Task<T?> TryAsync<T>(TestPeer peer, IRequest<T> request, string subject)
        where T : class => TryAsync($"{peer} {request.GetType().Name} {subject}", () => peer.CallAsync(request));

    /// <summary>Like the other overload, for a request that is no API method.</summary>
    public async Task<T?> TryAsync<T>(string call, Func<Task<T>> send)
        where T : class
    {
        Network.History.Add(call);
        try
        {
            var result = await send();
            Network.History.Add($"{call}: acknowledged");
            _acknowledged++;
            return result;
        }
        catch (CommandException e)
        {
            Network.History.Add($"{call}: failed, {e.Code} {e.Message}");
            _failed++;
            return null;
        }
    }

    /// <summary>Starts a peer and its clients.</summary>
    public async Task StartAsync(TestPeer peer)
    {
        peer.IsPerson = true;
        peer.Disk.TrackUnsyncedWrites();
        await peer.StartAsync();
        await ForEachModelAsync(model => model.OnStartedAsync(peer));
    }

    /// <summary>Lets time pass until a check finds no differences.</summary>
    /// <exception cref="ViolationException">Differences remain.</exception>
    public async Task ExpectAsync(Func<IAsyncEnumerable<string>> check)
    {
        var started = Network.Time.GetTimestamp();
        for (var pause = TimeSpan.FromSeconds(2); await ListAsync(check()) is { Count: > 0 } differences; pause *= 2)
        {
            if (Network.Time.GetElapsedTime(started) > RecoveryTimeout)
            {
                throw new ViolationException(string.Join('\n', differences));
            }

            await Network.PassAsync(pause);
        }
    }

    private static async Task<List<string>> ListAsync(IAsyncEnumerable<string> check)
    {
        List<string> differences = [];
        try
        {
            await foreach (var difference in check)
            {
                differences.Add(difference);
            }
        }
        catch (CommandException e)
        {
            differences.Add($"Availability: a read failed with {e.Code} {e.Message}");
        }

        return differences;
    }

    private async Task RunRoundsAsync(Random random)
    {
        using var repositories = new RepositoryModel(this);
        _models = [.. _models, repositories];
        await Task.WhenAll(Network.Peers.Select(StartAsync));
        foreach (var link in Network.Peers.SelectMany(_ => Network.Peers, Network.GetLink))
        {
            link.Delay = random.NextDuration(TimeSpan.FromMilliseconds(1), TimeSpan.FromMilliseconds(60));
        }

        await Members.CreateAsync();
        await _keyedNotes.UpdateApartAsync(random);
        await RunRoundAsync(random, _models, StepsPerRound);
        await Disasters.BackUpAsync(random.Pick(Admins));
        await RunRoundAsync(random, _models, StepsPerRound);

        // Text and money that a peer has not synced must not pass.
        await Task.WhenAll(Network.Peers.Select(peer => peer.CutPowerAsync()));
        Audiences.CheckDisks();
        await Task.WhenAll(Network.Peers.Select(StartAsync));
        await RecoverAsync();

        _models = [.. _models.Except([repositories])];
        await Disasters.RestoreAsync();
        await RecoverAsync();
        await Disasters.DamageAsync(random.Pick([.. Members.Expected]), random.Pick(Enum.GetValues<FileDamage>()));
        await ExpectAllAsync();
        await Members.RemoveHostileAdminAsync(random, _texts);
        await RunRoundAsync(random, _texts, StepsPerRound / 3);
        await new TeamEvents(this, _texts[0], random).RunAsync();
        await ExpectAllAsync();
        await Task.WhenAll(Network.Peers.Select(peer => peer.KillAsync()));
        Audiences.CheckDisks();
    }

    private async Task RunRoundAsync(Random random, IReadOnlyList<IWorkloadModel> active, int stepCount)
    {
        var faults = new FaultInjector(this);
        IWorkloadModel[] choices = [.. active.SelectMany(model => Enumerable.Repeat(model, model.Weight))];
        Network.History.Add("a round begins");
        await ForEachModelAsync(model => model.BeginRoundAsync());
        List<Task> steps = [];
        for (var i = 0; i < stepCount; i++)
        {
            // Each step has its own generator, so that its outcome cannot change the later steps.
            var (step, peer) = (new Random(random.Next()), random.Pick(Network.Peers));
            if (random.NextDouble() < FaultProbability)
            {
                steps.Add(faults.InjectAsync(peer, new Random(random.Next())));
            }

            steps.Add(random.Pick(choices).RunAsync(peer, step));
            await Network.PassAsync(random.NextDuration(TimeSpan.FromMilliseconds(1), TimeSpan.FromSeconds(20)));
        }

        await Network.RunAsync(Task.WhenAll(steps));
        Network.History.Add("all faults have ended");
        await RecoverAsync();
    }

    private async Task RecoverAsync()
    {
        await ForEachModelAsync(model => model.RecoverAsync());
        await ExpectAllAsync();
    }

    private Task ExpectAllAsync() => ForEachModelAsync(model => ExpectAsync(model.CheckAsync));

    private async Task ForEachModelAsync(Func<IWorkloadModel, Task> action)
    {
        foreach (var model in _models)
        {
            await action(model);
        }
    }
}

/// <summary>The peers broke a rule. Each line of the message starts with the rule's name.</summary>
internal sealed class ViolationException(string message) : Exception(message);

/// <summary>The result of one seed. <paramref name="Failure"/> is null if the peers broke no rule.</summary>
internal sealed record WorkloadResult(int Seed, int AcknowledgedCalls, int FailedCalls, TimeSpan VirtualTime, string? Failure, string History)
{
    public string Report =>
        $"Seed {Seed} failed:\n{Failure}\n"
        + $"Repeat it with: dotnet run --project Hyperspace.Benchmarks -- workload --first {Seed} --seeds 1\nHistory:\n{History}";
}

internal static class RandomExtensions
{
    public static T Pick<T>(this Random random, IReadOnlyList<T> items) => items[random.Next(items.Count)];

    /// <summary>Returns a duration from a log-uniform distribution, in which every order of magnitude is equally likely.</summary>
    public static TimeSpan NextDuration(this Random random, TimeSpan min, TimeSpan max) => min * Math.Pow(max / min, random.NextDouble());
}

using System.Diagnostics;
using System.Text.Json;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles.Sync;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Client.Api;
using Hyperspace.Libp2p;
using Hyperspace.Tests.Network;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Benchmarks.Circle;

/// <summary>
/// Runs a tenth of a circle's day on the test network, with ten loops for each member. In a loop, an agent requests its lessons and records a run. The
/// members sleep in three shifts, a newcomer joins in the second, and a member is removed in the third. The run fails unless all members converge.
/// </summary>
internal sealed class LargeCircle(TestNetwork network, TextWriter progress)
{
    private const string Team = TestNetwork.CircleName;
    private const int Shifts = 3;
    private const int LoopsPerShift = 5;
    private const int TenthsPerDay = 10;
    private const int Lessons = 300;
    private const int TaskTypes = 4;
    private const int TimedLoops = 300;
    private static readonly TimeSpan LoopInterval = TimeSpan.FromDays(1) / TenthsPerDay / (Shifts * LoopsPerShift);

    private readonly List<TestPeer> _members = [];
    private readonly Stopwatch _elapsed = Stopwatch.StartNew();
    private int _loops;
    private long _shown;

    private TestPeer Admin => _members[0];

    public async Task<FigureReport> RunAsync(int size)
    {
        var ticket = await CreateCircleAsync(size);
        List<TestPeer> founders = [.. _members];
        var before = founders.ConvertAll(Measure);
        for (var shift = 0; shift < Shifts; shift++)
        {
            // The admin sleeps first, so that it is awake for the newcomer and the removal.
            await SetAwakeAsync([.. _members.Where((peer, index) => index % Shifts != shift || !founders.Contains(peer))]);
            await ChangeMembersAsync(shift, ticket);
            await WorkAsync();
            Report($"Shift {shift + 1} has ended");
        }

        await SetAwakeAsync(_members);
        var costs = founders.Zip(before).Where(one => _members.Contains(one.First)).Select(one => Measure(one.First).Minus(one.Second)).ToList();
        var records = await VerifyAsync();
        var (together, alone) = await TimeContextsAsync();
        return new([
            new("Members that converged", _members.Count, "members"),
            new("Records at each member", records, "records"),
            new("Traffic of the median laptop, sent and received", Median(costs.Select(cost => cost.Traffic)), "MB a day"),
            new("Traffic of the busiest laptop", costs.Max(cost => cost.Traffic), "MB a day"),
            new("Disk writes of the median laptop", Median(costs.Select(cost => cost.Disk)), "MB a day"),
            new("learning.context with all members' counts", together, "ms", alone, "one person's", RatioAtMost: 1.5),
        ]);
    }

    private static double Median(IEnumerable<double> values) => values.Order().ElementAt(values.Count() / 2);

    private static string GetTaskType(int number) => $"task-{number % TaskTypes}";

    private static async Task AddLessonsAsync(TestPeer peer)
    {
        for (var i = 0; i < Lessons; i++)
        {
            await peer.CallAsync(new LessonsAdd($"Check the field {Guid.NewGuid():N} of form {i} before step {i % 17}.", GetTaskType(i)));
        }
    }

    private static string GetFingerprint(TestPeer peer)
    {
        var items = peer.Get<CircleRecords>().GetItems(peer.Get<IPeerDirectory>().Circles[0].Id);
        return items.GetFingerprint(0, items.Count).ToBase64();
    }

    // A wiretap would keep every byte in memory.
    private Task<TestPeer> StartAsync(string name) =>
        network.StartAsync(name, configureServices: services => services.AddSingleton<ISwitch>(s => s.GetRequiredService<NeighborSwitch>()));

    private async Task<string> CreateCircleAsync(int size)
    {
        _members.Add(await StartAsync("admin"));
        await Admin.CallAsync(new CircleCreate(Team));
        await AddLessonsAsync(Admin);
        var ticket = (await Admin.CallAsync(new CircleInvite(Team, Reusable: true))).Ticket;
        for (var i = 1; i < size; i++)
        {
            _members.Add(await StartAsync($"member{i}"));
            await _members[i].CallAsync(new CircleJoin(ticket));
            await _members[i].StopAsync();
        }

        Report("All members have joined");
        await SetAwakeAsync(_members);
        return ticket;
    }

    private async Task SetAwakeAsync(List<TestPeer> awake)
    {
        foreach (var peer in _members.Except(awake).Where(peer => peer.IsRunning))
        {
            await peer.StopAsync();
        }

        foreach (var peer in awake.Where(peer => !peer.IsRunning))
        {
            await peer.StartAsync();
        }

        await network.PassAsync(TimeSpan.FromSeconds(10));
        Report($"{awake.Count} members are awake");
    }

    private async Task ChangeMembersAsync(int shift, string ticket)
    {
        if (shift == 1)
        {
            _members.Add(await StartAsync("newcomer"));
            await _members[^1].CallAsync(new CircleJoin(ticket));
        }
        else if (shift == 2)
        {
            // This member has finished its loops and sleeps. Its counts were published when it stopped.
            var removed = _members[2];
            await Admin.CallAsync(new CircleRemove(Team, removed.Id));
            _members.RemoveAt(2);
        }
    }

    private async Task WorkAsync()
    {
        for (var round = 0; round < LoopsPerShift; round++)
        {
            foreach (var peer in _members.Where(peer => peer.IsRunning))
            {
                _shown += (await LoopAsync(peer)).Shown;
            }

            await network.PassAsync(LoopInterval);
        }
    }

    private async Task<(int Shown, double ContextMs)> LoopAsync(TestPeer peer)
    {
        var number = _loops++;
        var (taskType, input) = (GetTaskType(number / 2), $"Fill in form {number} for customer {Guid.NewGuid():N}.");
        var started = Stopwatch.GetTimestamp();
        var reply = await peer.Api.CallAsync("learning.context", new() { ["taskType"] = taskType, ["input"] = input });
        var elapsed = Stopwatch.GetElapsedTime(started);

        var output = JsonSerializer.SerializeToElement(string.Join(' ', Enumerable.Range(0, 40).Select(word => $"field{(number * 7) + word}")));
        RunStep[] steps = [new("read_form", Output: output), new("submit_form", Output: output)];
        await peer.CallAsync(new SelfImprovingRecordTrajectory(taskType, steps, Reward: 1, input, Output: "Done.", ContextId: $"{reply!["contextId"]}"));
        return (reply["bullets"]!.AsArray().Count, elapsed.TotalMilliseconds);
    }

    private Cost Measure(TestPeer peer)
    {
        var traffic = network.Peers.Where(other => other != peer).Sum(other => network.GetLink(peer, other).Bytes);
        return new(TenthsPerDay * traffic / 1e6, TenthsPerDay * peer.Disk.WrittenBytes / 1e6);
    }

    private async Task<int> VerifyAsync()
    {
        foreach (var peer in _members)
        {
            await network.RunAsync(peer.Get<Actors.Network.Records.UsageLog>().PublishAsync());
        }

        await network.UntilAsync(() => _members.Select(GetFingerprint).Distinct().Count() == 1);
        foreach (var peer in _members)
        {
            var (known, status) = (await peer.CallAsync(new CircleMembers(Team)), await peer.CallAsync(new PlaybookList(Days: 2)));
            if (known.Count != _members.Count || status.Statistics!.Total.Shown != _shown)
            {
                throw new InvalidOperationException(
                    $"{peer} counts {known.Count} of {_members.Count} members, and {status.Statistics!.Total.Shown} of {_shown} shown lessons."
                );
            }
        }

        Report("All members have converged");
        return Admin.Get<CircleRecords>().GetItems(Admin.Get<IPeerDirectory>().Circles[0].Id).Count;
    }

    // The control has as many lessons and runs, but made them alone. The two peers take turns, so that both meet the same machine.
    private async Task<(double Together, double Alone)> TimeContextsAsync()
    {
        await SetAwakeAsync([Admin]);
        var control = await StartAsync("control");
        await control.CallAsync(new CircleCreate("alone"));
        await AddLessonsAsync(control);
        for (var loops = _loops; loops > 0; loops--)
        {
            await LoopAsync(control);
        }

        var times = new List<(double Together, double Alone)>();
        for (var i = 0; i < TimedLoops; i++)
        {
            times.Add(((await LoopAsync(Admin)).ContextMs, (await LoopAsync(control)).ContextMs));
        }

        return (Median(times.Select(time => time.Together)), Median(times.Select(time => time.Alone)));
    }

    private void Report(string step) => progress.WriteLine($"{_elapsed.Elapsed:hh\\:mm\\:ss} {step}.");

    /// <summary>A laptop's traffic and disk writes, extrapolated to MB a day.</summary>
    private sealed record Cost(double Traffic, double Disk)
    {
        public Cost Minus(Cost other) => new(Traffic - other.Traffic, Disk - other.Disk);
    }
}

using System.Globalization;
using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>
/// Runs the demo on three real peers that are strangers to each other. Alice pays Bob and Carol to audit licenses, rates their answers, writes a
/// lesson, and repeats the job. Every step verifies its result.
/// </summary>
internal sealed class DemoScenario(string directory, Action<DemoStep> onStep, CancellationToken cancellationToken)
{
    private const decimal Budget = 0.1m;
    private const int JobTimeoutMs = 120_000;
    private const string UnknownLicense = "BlueOak-1.0.0";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly Dictionary<string, Package> _packages = ReadPackages();
    private readonly List<DemoStep> _steps = [];
    private long _stepStarted = RealTime.Clock.GetTimestamp();

    /// <summary>Runs the demo. The peers and workers stay up until <paramref name="onEnd"/> completes. It receives the client of Alice's user.</summary>
    public async Task<DemoReport> RunAsync(Func<DemoReport, ApiClient, Task> onEnd)
    {
        await using var alice = await DemoPeer.StartAsync(directory, "alice", "", cancellationToken);
        await using var bob = await DemoPeer.StartAsync(directory, "bob", alice.Host.Listen[0], cancellationToken);
        await using var carol = await DemoPeer.StartAsync(directory, "carol", alice.Host.Listen[0], cancellationToken);
        Report("start", "Alice, Bob and Carol each run a peer on this machine. They are strangers.");

        await using var careful = new DemoWorker(Path.Combine(directory, bob.Name), DemoWorker.Read);
        await using var careless = new DemoWorker(Path.Combine(directory, carol.Name), _ => "MIT");
        await Task.WhenAll(careful.Registered, careless.Registered).WaitAsync(cancellationToken);
        Report("offer", $"Bob and Carol name a text's license for {DemoWorker.Price} USDC. Bob reads the text, and Carol guesses.");
        var trial = await DiscoverAsync(alice);
        Report("discover", "Alice finds both workers on the network, and tries each with one paid task.");

        var (job, first) = await AuditAsync(alice, bob);
        var isSplit = first is { ByBob: > 0, ByCarol: > 0 };
        Report("round 1", $"Alice audits {first.Total} npm packages. Bob gets {first.ByBob} of them, and Carol {first.ByCarol}.", isSplit);
        await RateAsync(alice, job);
        Report("rate", $"Alice rates each answer against its package.json: {first.Right} are right.");

        // A lesson that a program writes after it has read strangers' answers waits for a person.
        var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { DefaultRequestHeaders = { { RequestScope.UserHeader, "person" } } };
        using var user = new ApiClient(http, alice.Host.Api, alice.Api.Address.Token).InProject(directory);
        await CorrectAsync(user, job);

        var (repeat, second) = await AuditAsync(alice, bob);
        await RateAsync(alice, repeat);
        var hasImproved = second.Right > first.Right && KnowsLicense(repeat);
        Report("round 2", $"Alice repeats the job. Bob gets {second.ByBob} packages and uses the lesson. Carol gets {second.ByCarol}.", hasImproved);

        var bobEarned = await VerifyIncomeAsync(bob, 1 + first.ByBob + second.ByBob);
        var carolEarned = await VerifyIncomeAsync(carol, 1 + first.ByCarol + second.ByCarol);
        var spent = trial.Spent + job.Spent + repeat.Spent;
        Report("settle", $"Alice owes {spent:0.000} USDC, and the workers' ledgers agree.", spent == bobEarned + carolEarned);

        var report = new DemoReport(_steps, first, second, bobEarned, carolEarned);
        await onEnd(report, user);
        return report;
    }

    // Each line has a dependency of npm 10, the license that it declares, and a phrase from its license file.
    private static Dictionary<string, Package> ReadPackages()
    {
        using var file = new StreamReader(typeof(DemoScenario).Assembly.GetManifestResourceStream("demo-packages.tsv")!);
        var rows = file.ReadToEnd().Split(['\r', '\n'], StringSplitOptions.RemoveEmptyEntries).Select(line => line.Split('\t'));
        return rows.ToDictionary(row => row[0].Split('@')[0], row => new Package(row[1], row[2]));
    }

    // The trial opens the payment channels, so that both rounds measure only the work.
    private async Task<TaskResult> DiscoverAsync(DemoPeer alice)
    {
        var search = new ToolDiscover(Capabilities: [$"task.{DemoWorker.TaskType}"]);
        var workers = await PollAsync(alice, search, found => found.List!.Count == 2, "discover both workers");
        var input = JsonSerializer.SerializeToElement(new { message = _packages.Values.First().Text });
        return await RunJobAsync(alice, "Try each worker", workers.List!.Select((worker, i) => new TaskStep($"trial{i}", Tool: worker.Id, Input: input)));
    }

    private async Task<(TaskResult Job, DemoRound Round)> AuditAsync(DemoPeer alice, DemoPeer bob)
    {
        var steps = _packages.Select(package => new TaskStep(package.Key, DemoWorker.TaskType, Input: JsonSerializer.SerializeToElement(package.Value.Text)));
        var job = await RunJobAsync(alice, $"Audit the licenses of {_packages.Count} packages", steps);
        var byBob = job.Steps.Count(step => step.Worker!.StartsWith(bob.Host.PeerId, StringComparison.Ordinal));
        return (job, new((job.EndedAt!.Value - job.StartedAt).TotalSeconds, job.Steps.Count(IsRight), byBob, job.Steps.Count - byBob));
    }

    private async Task<TaskResult> RunJobAsync(DemoPeer alice, string title, IEnumerable<TaskStep> steps)
    {
        var task = JsonSerializer.SerializeToElement(title);
        var run = new RecursiveRun(task, Plan: new([.. steps]), Budget: Budget, TimeoutMs: JobTimeoutMs, Audience: "public", ShareLessons: true);
        var job = await CallAsync(alice, run);
        return job.Status == "completed" ? job : throw new CommandException($"Demo failed: the job '{title}' did not complete. {job.Error}");
    }

    private async Task RateAsync(DemoPeer alice, TaskResult job) =>
        await Task.WhenAll(job.Steps.Select(step => CallAsync(alice, new RecursiveRate(job.TaskId, IsRight(step) ? 1 : 0, step.Id))));

    private async Task CorrectAsync(ApiClient user, TaskResult job)
    {
        var lesson = await user.CallAsync(new LessonsAdd(DemoWorker.FormatLesson("Blue Oak", UnknownLicense), DemoWorker.TaskType), cancellationToken);
        Report("correct", $"Alice writes a lesson: {lesson.Text}", !KnowsLicense(job));
        Report("share", "Alice's next tasks carry the lesson to whichever worker gets them.");
    }

    private async Task<decimal> VerifyIncomeAsync(DemoPeer worker, int answers)
    {
        var income = await PollAsync(worker, new LedgerIncome(), rows => rows.Sum(row => row.Calls) == answers, "record its income");
        return income.Sum(row => decimal.Parse(row.Amount.Text, CultureInfo.InvariantCulture));
    }

    private bool IsRight(TaskStepResult step) => $"{step.Output}" == _packages[step.Id].License;

    private bool KnowsLicense(TaskResult job) => job.Steps.Any(step => _packages[step.Id].License == UnknownLicense && IsRight(step));

    private Task<T> CallAsync<T>(DemoPeer peer, IRequest<T> request) => peer.Api.CallAsync(request, cancellationToken);

    private async Task<T> PollAsync<T>(DemoPeer peer, IRequest<T> request, Func<T, bool> isDone, string expectation)
    {
        var started = RealTime.Clock.GetTimestamp();
        while (RealTime.Clock.GetElapsedTime(started) < Timeout)
        {
            var result = await CallAsync(peer, request);
            if (isDone(result))
            {
                return result;
            }

            await Task.Delay(PollInterval, RealTime.Clock, cancellationToken);
        }

        throw new CommandException($"Demo failed: timed out after {Timeout.TotalSeconds:0} s waiting for {peer.Name} to {expectation}.");
    }

    private void Report(string phase, string text, bool isVerified = true)
    {
        if (!isVerified)
        {
            throw new CommandException($"Demo failed at the step '{phase}' ({text}). Set HYPERSPACE_LOG=Debug for details.");
        }

        var step = new DemoStep(phase, text, Math.Round(RealTime.Clock.GetElapsedTime(_stepStarted).TotalMilliseconds, 1));
        _steps.Add(step);
        _stepStarted = RealTime.Clock.GetTimestamp();
        onStep(step);
    }

    private sealed record Package(string License, string Text);
}

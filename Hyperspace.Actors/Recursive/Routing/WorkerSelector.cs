using Akka.Actor;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>
/// Selects the worker for a step. Among the known workers that have spare capacity, the one with the best track record for the task type is chosen.
/// </summary>
internal sealed class WorkerSelector(TaskServices services, TaskNetwork network, Random random)
{
    /// <summary>The prefix of the tool names under which worker agents are offered. Each name consists of this prefix followed by the task type.</summary>
    public const string NamePrefix = WorkerTags.TypePrefix;

    /// <summary>The tag that marks a tool as a worker.</summary>
    public const string AgentTag = WorkerTags.Agent;

    private const int MaxCandidates = 100;
    private static readonly TimeSpan SearchTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(5);

    /// <summary>The id of this peer.</summary>
    public PeerId LocalPeerId => network.LocalPeerId;

    /// <summary>
    /// Returns the tool name that workers use to offer their services for a task type. The same name is used as a tag to discover those workers.
    /// </summary>
    public static string GetToolName(string taskType) => WorkerTags.TypePrefix + taskType;

    /// <summary>
    /// Returns the best worker as a <see cref="DiscoveredTool"/>, or a <see cref="Refusal"/>. The refusal is RATE_LIMITED if workers exist but all of them are
    /// busy.
    /// </summary>
    /// <param name="step">The step that needs a worker.</param>
    /// <param name="input">The step's input as JSON text.</param>
    /// <param name="limit">The maximum price.</param>
    /// <param name="declined">The workers that recently declined the step.</param>
    /// <param name="request">The task, whose audience or scope determines the peers that may receive the step.</param>
    public async Task<Reply<DiscoveredTool>> FindAsync(StepState step, string input, Amount limit, IReadOnlySet<ToolId> declined, TaskRequest request)
    {
        var work = step.Step.Work;
        var audience = request.Audience;
        var found = await DiscoverAsync(step.Step, request).ConfigureAwait(false);
        if (found.Value is not { } matching)
        {
            return found.Refusal!;
        }

        List<DiscoveredTool> capable = [.. matching.Where(IsAllowed)];
        List<DiscoveredTool> affordable = [.. capable.Where(IsAffordable)];
        List<DiscoveredTool> free = [.. affordable.Where(IsFree)];

        // Every peer can read an offer, which contains the task type.
        if (free.Count == 0 && step.Step.Kind != StepKind.Tool && work.Length > 0 && audience is { IsPublic: true })
        {
            var volunteers = await network.OfferAsync(work, limit, capable.Count).ConfigureAwait(false);
            free = [.. volunteers.Where(t => IsAllowed(t) && IsAffordable(t) && IsFree(t))];
        }

        if (free.Count == 0)
        {
            // Fall back to workers that already failed. The failure may have been transient, and a retry is better than no worker.
            free = [.. affordable.Where(t => !declined.Contains(t.Id))];
        }

        if (free.Count == 0)
        {
            var strangers = audience is null ? matching.Count(t => !IsAllowed(t)) : 0;
            return CreateNoWorkerRefusal(step, capable, affordable, limit, strangers);
        }

        return await ChooseAsync(free, work, input, request).ConfigureAwait(false);

        bool IsAllowed(DiscoveredTool tool) => MayReceive(tool, request);

        bool IsAffordable(DiscoveredTool tool) => new ToolPrice(tool.Definition.Price).IsWithin(new ToolPrice(limit));

        bool IsFree(DiscoveredTool tool) => !step.FailedWorkers.Contains(tool.Id) && !declined.Contains(tool.Id);
    }

    private async Task<Reply<List<DiscoveredTool>>> DiscoverAsync(PlanStep step, TaskRequest request)
    {
        var work = step.Work;
        var isTool = step.Kind == StepKind.Tool;
        string[] tags = step switch
        {
            { Kind: StepKind.Tool } => [],
            { Work: "" } => [AgentTag],
            _ => [GetToolName(work)],
        };

        var discover = new ToolCommands.Discover(isTool ? work : null, tags, null, null, MaxCandidates, SearchTimeout)
        {
            MinScore = 0,
            Scope = request.Scope with { TokenId = request.TokenId },
        };
        var found = await services.AskAsync<ActorKeys.Tools, DiscoveryResult>(discover, SearchTimeout + GracePeriod).ConfigureAwait(false);
        if (found.IsRefused)
        {
            return found.Refusal;
        }

        if (isTool && found.Value.Tools.FirstOrDefault(t => t.Definition.Name == work) is { IsTrusted: false })
        {
            return new Refusal(
                ErrorCodes.NotFound,
                $"Only strangers offer the tool '{work}', and a name never selects a stranger. The step was not sent or paid. "
                    + "Use the full ID from tool.discover, or trust the provider with trust.set."
            );
        }

        return found.Value.Tools.Where(t => isTool ? t.IsTrusted && t.Definition.Name == work : WorkerInput.IsSupportedBy(t.Definition.InputSchema)).ToList();
    }

    private bool MayReceive(DiscoveredTool tool, TaskRequest request) =>
        services.Directory.IsInAudience(tool.PeerId, request.Audience ?? request.Owner)
        || (request.Audience is null && tool.Relation == PeerRelation.Trusted && !request.Scope.IsPrivateProject);

    private async Task<DiscoveredTool> ChooseAsync(List<DiscoveredTool> free, string work, string input, TaskRequest request)
    {
        if (free.FindAll(t => services.Directory.In(request.Scope).IsTrusted(t.PeerId)) is { Count: > 0 } trusted)
        {
            free = trusted;
        }

        // Applied after trust, so that a brief outage of a trusted worker does not send the step to a stranger.
        if (free.FindAll(t => !network.IsUnresponsive(t.PeerId)) is { Count: > 0 } responsive)
        {
            free = responsive;
        }

        if (work.Length == 0)
        {
            // The description selects the kind of worker, and the outcomes select among the workers of that kind.
            var matches = new DiscoveredToolRanker(input, []).Rank(free);
            if (matches is [var best, ..])
            {
                free = free.FindAll(t => t.Definition.Name == best.Definition.Name);
            }
        }

        await services.Outcomes.WaitAsync().ConfigureAwait(false);
        return WorkerRanking.Choose(free, t => services.Outcomes.Weigh(OutcomeKind.Worker, t.Id.Value, t.PeerId), random);
    }

    /// <summary>Notifies a local or remote worker that a work item is canceled.</summary>
    public async Task CancelAsync(ToolId worker, string workId)
    {
        if (PeerId.TryParse(worker.Value.Split('/')[0], out var peer) && peer != network.LocalPeerId)
        {
            await network.CancelAsync(peer, workId).ConfigureAwait(false);
        }
        else
        {
            services.Registry.Get<ActorKeys.Workers>().Tell(new WorkerCommands.Cancel(network.LocalPeerId.ToString(), workId), ActorRefs.NoSender);
        }
    }

    /// <summary>Accepts a worker's progress reports for a task until the returned object is disposed.</summary>
    public IDisposable SubscribeToProgress(TaskId task, ToolId worker) => network.SubscribeToProgress(task, worker.Value.Split('/')[0]);

    private static Refusal CreateNoWorkerRefusal(StepState step, List<DiscoveredTool> capable, List<DiscoveredTool> affordable, Amount limit, int strangers)
    {
        if (affordable.Count > 0)
        {
            return new Refusal(ErrorCodes.RateLimited, $"All {affordable.Count} workers for {DescribeTarget(step)} are busy.");
        }

        if (capable.Count > 0)
        {
            var lowestPrice = capable.Min(t => t.Definition.Price.MicroUnits) / (decimal)Amount.Scale;
            return new Refusal(
                ErrorCodes.BudgetExceeded,
                $"The lowest price for {DescribeTarget(step)} is {lowestPrice:0.######}, but only {limit} is available for the step."
            );
        }

        if (strangers > 0)
        {
            return new Refusal(
                ErrorCodes.NotFound,
                $"No trusted worker was found for {DescribeTarget(step)}. Nothing was sent or paid for this step. Strangers offer {strangers} public "
                    + $"worker{(strangers == 1 ? "" : "s")}. To use one, name it by its full ID, or set 'audience' to public in recursive.run."
            );
        }

        return new Refusal(
            ErrorCodes.NotFound,
            $"No worker was found for {DescribeTarget(step)}. Start a worker with recursive.serve, or specify another task type, a tool or a plan. "
                + "The workers of another circle are used only if 'audience' names that circle."
        );
    }

    private static string DescribeTarget(StepState step)
    {
        if (step.Step.Kind == StepKind.Tool)
        {
            return $"the tool '{step.Step.Work}'";
        }

        if (step.Step.Work.Length > 0)
        {
            return $"task type '{step.Step.Work}'";
        }

        return "this task";
    }
}

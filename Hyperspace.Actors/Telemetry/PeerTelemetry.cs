using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Reflection;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Telemetry;

/// <summary>What a peer's primitives measure and trace, for whoever listens; docs/telemetry.md has the list.</summary>
public static class PeerTelemetry
{
    /// <summary>The name of the meter and of the activity source.</summary>
    public const string Name = "Hyperspace";

    /// <summary>What stands for names beyond those that are told apart.</summary>
    public const string Other = "_OTHER";

    /// <summary>Names of tools that metrics tell apart: those of others are chosen by others.</summary>
    public const int MaxToolNames = 200;

    private const string Currencies = "hyperspace.currency";
    private static readonly Meter Meter = new(Name);
    private static readonly ConcurrentDictionary<string, string> ToolNames = new(StringComparer.Ordinal);

    private static readonly HashSet<string> KnownCodes =
    [
        .. typeof(ErrorCodes).GetFields(BindingFlags.Public | BindingFlags.Static).Where(f => f.IsLiteral).Select(f => (string)f.GetRawConstantValue()!),
    ];

    // Those of the semantic conventions for tools, and for runs of minutes.
    private static readonly InstrumentAdvice<double> Seconds = new()
    {
        HistogramBucketBoundaries = [0.01, 0.02, 0.04, 0.08, 0.16, 0.32, 0.64, 1.28, 2.56, 5.12, 10.24, 20.48, 40.96, 81.92, 163.84, 327.68],
    };

    private static readonly Counter<double> Income = Meter.CreateCounter<double>("hyperspace.income", "{coin}", "What others paid this peer.");

    private static readonly Counter<double> IncomeReturned = Meter.CreateCounter<double>(
        "hyperspace.income.returned",
        "{coin}",
        "What this peer gave back of it, as for calls that failed."
    );

    private static readonly Counter<double> Spending = Meter.CreateCounter<double>("hyperspace.spending", "{coin}", "What this peer's sessions spent.");

    /// <summary>Its activities follow a call through the peer.</summary>
    internal static ActivitySource Activities { get; } = new(Name);

    internal static Histogram<double> ToolCalls { get; } =
        Meter.CreateHistogram("gen_ai.execute_tool.duration", "s", "Calls of tools by this peer's agents, here or at other peers.", null, Seconds);

    internal static Histogram<double> ServedCalls { get; } =
        Meter.CreateHistogram("hyperspace.tool.served.duration", "s", "Runs of this peer's tools for others.", null, Seconds);

    internal static Counter<long> Tasks { get; } = Meter.CreateCounter<long>("hyperspace.tasks", "{task}", "Tasks of this peer's agents that have ended.");

    internal static Counter<long> Runs { get; } =
        Meter.CreateCounter<long>("hyperspace.learning.records", "{record}", "Runs, of this peer's agents and of others, that were kept to learn from.");

    internal static ObservedNumber Peers { get; } = new(Meter, "hyperspace.peers", "{peer}", "Peers that are connected.");

    internal static ObservedNumber Tools { get; } = new(Meter, "hyperspace.tools", "{tool}", "Tools that this peer offers to others.");

    internal static void Earned(Amount amount) => Add(Income, amount);

    internal static void Returned(Amount amount) => Add(IncomeReturned, amount);

    internal static void Spent(Amount amount) => Add(Spending, amount);

    /// <summary>The name of a tool as an attribute.</summary>
    internal static string ToolName(string name) =>
        ToolNames.TryGetValue(name, out var known) ? known
        : ToolNames.Count < MaxToolNames ? ToolNames.GetOrAdd(name, name)
        : Other;

    /// <summary>The code of a failure, of a text that begins with one, as an attribute: others may have written it.</summary>
    internal static string ErrorType(string error)
    {
        var end = error.IndexOf(':', StringComparison.Ordinal);
        return KnownCodes.TryGetValue(end < 0 ? error : error[..end], out var code) ? code : Other;
    }

    /// <summary>Measures a tool's run.</summary>
    /// <param name="runs">The histogram.</param>
    /// <param name="tool">The tool's name.</param>
    /// <param name="error">Why it failed; null when it did not.</param>
    /// <param name="duration">How long it took.</param>
    internal static void Record(Histogram<double> runs, string tool, string? error, TimeSpan duration)
    {
        if (!runs.Enabled)
        {
            return;
        }

        var tags = new TagList { { "gen_ai.tool.name", ToolName(tool) } };
        if (error is not null)
        {
            tags.Add(Libp2pTelemetry.ErrorType, ErrorType(error));
        }

        runs.Record(duration.TotalSeconds, tags);
    }

    /// <summary>Begins the activity of a tool's run, by the semantic conventions for them.</summary>
    /// <param name="tool">The tool's name.</param>
    /// <param name="parent">The <c>traceparent</c> that it belongs to, when the current activity does not tell.</param>
    internal static Activity? StartTool(string tool, string? parent = null)
    {
        if (parent is null && !(Activity.Current is null ? TraceContext.MayBegin(Activities) : Activities.HasListeners()))
        {
            return null;
        }

        var name = "execute_tool " + tool;
        var activity =
            parent is null || !ActivityContext.TryParse(parent, null, isRemote: false, out var context)
                ? Activities.StartActivity(name)
                : TraceContext.Start(Activities, name, ActivityKind.Internal, context);
        return activity?.SetTag("gen_ai.operation.name", "execute_tool").SetTag("gen_ai.tool.name", tool);
    }

    /// <summary>Begins the activity of a task, which an actor keeps until the task has ended; it is not the current one of anybody.</summary>
    internal static Activity? StartTask(TaskRequest task)
    {
        if (!Activities.HasListeners())
        {
            return null;
        }

        var current = Activity.Current;
        Activity.Current = null;
        _ = ActivityContext.TryParse(task.Traceparent, null, isRemote: false, out var parent);
        var activity = Activities.StartActivity($"invoke_workflow {task.TaskType}".TrimEnd(), ActivityKind.Internal, parent);
        Activity.Current = current;
        return activity?.SetTag("gen_ai.operation.name", "invoke_workflow").SetTag("gen_ai.workflow.name", task.TaskType);
    }

    /// <summary>Ends the activity of a tool's run, or of a task.</summary>
    internal static void End(Activity? activity, string? error)
    {
        if (activity is null)
        {
            return;
        }

        if (error is not null)
        {
            // Its words may hold what was asked.
            activity.SetTag(Libp2pTelemetry.ErrorType, ErrorType(error)).SetStatus(ActivityStatusCode.Error);
        }

        activity.Dispose();
    }

    private static void Add(Counter<double> counter, Amount amount)
    {
        if (counter.Enabled && !amount.IsZero)
        {
            counter.Add((double)amount.ToDecimal(), new KeyValuePair<string, object?>(Currencies, amount.Currency.Code));
        }
    }
}

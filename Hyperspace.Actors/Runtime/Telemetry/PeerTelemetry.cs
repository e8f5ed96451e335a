using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Reflection;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Telemetry;

/// <summary>The metrics and traces that a peer's components emit. See docs/reference/telemetry.md for the full list.</summary>
public static class PeerTelemetry
{
    /// <summary>The name of the meter and of the activity source.</summary>
    public const string Name = "Hyperspace";

    /// <summary>The placeholder for a metric tag's value. It is used if the real value is unknown or the tag already has too many distinct values.</summary>
    public const string Other = "_OTHER";

    /// <summary>The maximum number of distinct tool names in metric tags. Other peers choose their tool names, so the cardinality must be bounded.</summary>
    public const int MaxToolNames = 200;

    private const string CurrencyTag = "hyperspace.currency";
    private const string TaskTypeTag = "hyperspace.task.type";
    private static readonly Meter Meter = new(Name);
    private static readonly ConcurrentDictionary<string, string> ToolNames = new(StringComparer.Ordinal);

    private static readonly HashSet<string> KnownCodes =
    [
        .. typeof(ErrorCodes).GetFields(BindingFlags.Public | BindingFlags.Static).Where(f => f.IsLiteral).Select(f => (string)f.GetRawConstantValue()!),
    ];

    // The buckets from the semantic conventions for tool calls, extended for runs that take minutes.
    private static readonly InstrumentAdvice<double> DurationBuckets = new()
    {
        HistogramBucketBoundaries = [0.01, 0.02, 0.04, 0.08, 0.16, 0.32, 0.64, 1.28, 2.56, 5.12, 10.24, 20.48, 40.96, 81.92, 163.84, 327.68],
    };

    private static readonly Counter<double> Income = Meter.CreateCounter<double>(
        "hyperspace.income",
        "{coin}",
        "The amount that other peers and clients paid to this peer."
    );

    private static readonly Counter<double> IncomeRefunded = Meter.CreateCounter<double>(
        "hyperspace.income.returned",
        "{coin}",
        "The amount of income that this peer refunded, for example for failed calls."
    );

    private static readonly Counter<double> Spending = Meter.CreateCounter<double>(
        "hyperspace.spending",
        "{coin}",
        "The amount that this peer's sessions spent."
    );

    /// <summary>The activity source that traces calls through the peer.</summary>
    internal static ActivitySource Activities { get; } = new(Name);

    internal static Histogram<double> ToolCalls { get; } =
        Meter.CreateHistogram(
            "gen_ai.execute_tool.duration",
            "s",
            "The duration of local and remote tool calls made by this peer's agents.",
            null,
            DurationBuckets
        );

    internal static Histogram<double> ServedCalls { get; } =
        Meter.CreateHistogram(
            "hyperspace.tool.served.duration",
            "s",
            "The duration of tool calls that this peer served for other callers.",
            null,
            DurationBuckets
        );

    internal static Counter<long> Tasks { get; } =
        Meter.CreateCounter<long>("hyperspace.tasks", "{task}", "The number of finished tasks of this peer's agents.");

    internal static Counter<long> Runs { get; } =
        Meter.CreateCounter<long>("hyperspace.learning.records", "{record}", "The number of local and remote runs stored for learning.");

    internal static ObservablePeerCounter Peers { get; } = new(Meter, "hyperspace.peers", "{peer}", "The number of connected peers.");

    internal static ObservablePeerCounter Tools { get; } =
        new(Meter, "hyperspace.tools", "{tool}", "The number of tools that this peer offers to other peers.");

    internal static TaggedPeerCounter Disk { get; } =
        new(Meter, "hyperspace.disk.usage", "By", "hyperspace.store", "The disk space of each file, folder and PostgreSQL table of this peer.");

    internal static TaggedPeerCounter RatedWith { get; } = CreatePlaybookCounter("lessons.rated", "rated conversations that received lessons from feedback");

    internal static TaggedPeerCounter AcceptedWith { get; } =
        CreatePlaybookCounter("lessons.accepted", "accepted conversations that received lessons from feedback");

    internal static TaggedPeerCounter RatedWithout { get; } = CreatePlaybookCounter("holdout.rated", "rated conversations that were held out");

    internal static TaggedPeerCounter AcceptedWithout { get; } = CreatePlaybookCounter("holdout.accepted", "accepted conversations that were held out");

    internal static TaggedPeerCounter Suspended { get; } =
        new(Meter, "hyperspace.playbook.suspended", "{playbook}", TaskTypeTag, "1 if the holdout found harm and suspended the lessons from feedback, else 0.");

    internal static void RecordIncome(Amount amount) => Add(Income, amount);

    internal static void RecordRefund(Amount amount) => Add(IncomeRefunded, amount);

    internal static void RecordSpending(Amount amount) => Add(Spending, amount);

    /// <summary>
    /// Returns the metric tag value for a tool name. Once <see cref="MaxToolNames"/> distinct names are in use, any new name is reported as
    /// <see cref="Other"/>.
    /// </summary>
    internal static string GetToolNameTag(string name)
    {
        if (ToolNames.TryGetValue(name, out var known))
        {
            return known;
        }

        if (ToolNames.Count < MaxToolNames)
        {
            return ToolNames.GetOrAdd(name, name);
        }

        return Other;
    }

    /// <summary>
    /// Extracts the error code from the start of an error message, for use as a metric tag value. Unknown codes are reported as <see cref="Other"/>, because
    /// another peer may have written the message and could use any code.
    /// </summary>
    internal static string GetErrorTypeTag(string error) => KnownCodes.TryGetValue(ErrorText.GetCode(error), out var code) ? code : Other;

    /// <summary>Records the duration of a tool call.</summary>
    /// <param name="histogram">The histogram to record in.</param>
    /// <param name="tool">The name of the tool.</param>
    /// <param name="error">The error message, or null if the call succeeded.</param>
    /// <param name="duration">The duration of the call.</param>
    internal static void Record(Histogram<double> histogram, string tool, string? error, TimeSpan duration)
    {
        if (!histogram.Enabled)
        {
            return;
        }

        var tags = new TagList { { "gen_ai.tool.name", GetToolNameTag(tool) } };
        if (error is not null)
        {
            tags.Add(Libp2pTelemetry.ErrorType, GetErrorTypeTag(error));
        }

        histogram.Record(duration.TotalSeconds, tags);
    }

    /// <summary>Starts the activity for a tool call, following the OpenTelemetry semantic conventions.</summary>
    /// <param name="tool">The name of the tool.</param>
    /// <param name="parent">The <c>traceparent</c> of the parent span, or null to use the current activity.</param>
    internal static Activity? StartTool(string tool, string? parent = null)
    {
        if (parent is null && !(Activity.Current is null ? TraceContext.CanStartTrace(Activities) : Activities.HasListeners()))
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

    /// <summary>Starts the activity for a task without making it the current activity. The task's actor holds the activity until the task ends.</summary>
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

    /// <summary>Ends the activity of a tool call or a task.</summary>
    internal static void End(Activity? activity, string? error)
    {
        if (activity is null)
        {
            return;
        }

        if (error is not null)
        {
            // Record only the error code, because the message may contain request data.
            activity.SetTag(Libp2pTelemetry.ErrorType, GetErrorTypeTag(error)).SetStatus(ActivityStatusCode.Error);
        }

        activity.Dispose();
    }

    private static TaggedPeerCounter CreatePlaybookCounter(string name, string subject) =>
        new(Meter, $"hyperspace.playbook.{name}", "{conversation}", TaskTypeTag, $"The circle's {subject}.");

    private static void Add(Counter<double> counter, Amount amount)
    {
        if (counter.Enabled && !amount.IsZero)
        {
            counter.Add((double)amount.ToDecimal(), new KeyValuePair<string, object?>(CurrencyTag, amount.Currency.Code));
        }
    }
}

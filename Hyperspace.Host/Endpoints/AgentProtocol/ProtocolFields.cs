using System.Text.Json;
using Hyperspace.Host.Common;
using static Hyperspace.Host.Endpoints.AgentProtocol.RequestFields;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>
/// Declares the accepted fields of every Agent Protocol request. An unsupported field is listed only if its error message has a specific remedy.
/// </summary>
internal static class ProtocolFields
{
    private const int MaxPageSize = 1000;
    private const double MaxTtlMinutes = 100 * 365 * 24 * 60;

    private static readonly FieldRule NoFork = Unsupported("A thread always continues from its latest state. Copy the thread to branch it.");
    private static readonly FieldRule NoSubgraph = Unsupported("An agent has no subgraphs. Use the root namespace.");
    private static readonly FieldRule NoBreakpoint = Unsupported("A run is interrupted only when its agent asks a question.");
    private static readonly FieldRule NoRefresh = Require("false. To extend an item's ttl, put the item again", value => ParseFlag(value) == false);
    private static readonly FieldRule Filter = JsonFilter.Validate;
    private static readonly FieldRule StreamModes = (value, _) => RunRequest.ParseStreamModes(value);
    private static readonly FieldRule Strategy = OneOf("enqueue", "reject", "interrupt", "rollback");
    private static readonly FieldRule RunStatus = OneOf("pending", "running", "success", "error", "timeout", "interrupted");
    private static readonly (string, FieldRule) Limit = ("limit", Between(1, MaxPageSize));
    private static readonly (string, FieldRule) Offset = ("offset", Between(0, int.MaxValue));

    // A client that has only a thread id sends it as a checkpoint, which then denotes the latest state.
    private static readonly RequestFields Latest = new(
        ("thread_id", AnyString),
        ("checkpoint_ns", NoSubgraph),
        ("checkpoint_map", NoSubgraph),
        ("checkpoint_id", NoFork)
    );

    private static readonly RequestFields Checkpoint = Latest.With(("checkpoint_id", AnyString));

    // A run is a single step, so it is within any recursion limit.
    private static readonly RequestFields Config = new(
        ("tags", Strings),
        ("run_name", AnyString),
        ("run_id", AnyString),
        ("max_concurrency", AnyValue),
        ("metadata", AnyObject),
        ("recursion_limit", Between(1, int.MaxValue)),
        ("configurable", ValidateConfigurable)
    );

    /// <summary>A LangGraph command.</summary>
    public static RequestFields Command { get; } =
        new(("resume", AnyValue), ("lg_name", OneOf("Command")), ("update", Unsupported("PATCH the thread instead.")), ("goto", NoSubgraph));

    /// <summary>Creating a run.</summary>
    public static RequestFields CreateRun { get; } =
        new(
            ("agent_id", AnyString),
            ("assistant_id", AnyString),
            ("thread_id", AnyString),
            ("input", AnyValue),
            ("messages", AnyValue),
            ("command", Command.Validate),
            ("metadata", AnyObject),
            ("config", Config.Validate),
            ("context", AnyValue),
            ("stream_mode", StreamModes),
            ("multitask_strategy", Strategy),
            ("if_not_exists", OneOf("create", "reject")),
            ("on_disconnect", OneOf("cancel", "continue")),
            ("on_completion", OneOf("delete", "keep")),
            ("checkpoint", Latest.Validate),
            ("checkpoint_id", NoFork),
            ("interrupt_before", NoBreakpoint),
            ("interrupt_after", NoBreakpoint),
            ("webhook", Unsupported("Use A2A push notifications instead.")),
            ("after_seconds", Require("0, because runs cannot be scheduled", value => value.ToString() == "0")),
            // These fields ask for less than the peer always does: it persists every change, replays streams and rejects a resume without a question.
            ("durability", OneOf("sync", "async", "exit")),
            ("checkpoint_during", Flag),
            ("stream_resumable", Flag),
            ("stream_subgraphs", Flag),
            ("strict_resume", Flag),
            // These fields only describe the run to a tracing service.
            ("langsmith_tracer", AnyObject),
            ("feedback_keys", Strings),
            // The Python client sends this option but implements it itself.
            ("raise_error", Flag)
        );

    /// <summary>Searching all runs.</summary>
    public static RequestFields SearchRuns { get; } =
        new(("thread_id", AnyString), ("agent_id", AnyString), ("status", RunStatus), ("metadata", Filter), Limit, Offset);

    /// <summary>Listing a thread's runs.</summary>
    public static RequestFields ListRuns { get; } = Query(("status", RunStatus), Limit, Offset);

    /// <summary>Waiting for an existing run.</summary>
    public static RequestFields JoinRun { get; } = Query(("cancel_on_disconnect", Flag));

    /// <summary>Streaming an existing run.</summary>
    public static RequestFields StreamRun { get; } = JoinRun.With(("stream_mode", StreamModes));

    /// <summary>Canceling a run. The response always waits until the run has been canceled.</summary>
    public static RequestFields CancelRun { get; } = Query(("wait", Flag), ("action", OneOf("interrupt", "rollback")));

    /// <summary>Searching agents.</summary>
    public static RequestFields SearchAgents { get; } = new(("name", AnyString), ("graph_id", AnyString), ("metadata", Filter), Limit, Offset);

    /// <summary>Creating a thread.</summary>
    public static RequestFields CreateThread { get; } =
        new(
            ("thread_id", AnyString),
            ("metadata", AnyObject),
            ("if_exists", OneOf("raise", "do_nothing")),
            ("supersteps", Unsupported("Create the thread, then PATCH it with its initial 'messages'."))
        );

    /// <summary>Updating a thread.</summary>
    public static RequestFields PatchThread { get; } = new(("metadata", AnyObject), ("values", AnyObject), ("messages", AnyValue), ("checkpoint", NoFork));

    /// <summary>Searching threads.</summary>
    public static RequestFields SearchThreads { get; } =
        new(
            ("ids", Strings),
            ("metadata", Filter),
            ("values", Filter),
            ("status", OneOf("idle", "busy", "interrupted", "error")),
            ("sort_by", OneOf("updated_at")),
            ("sort_order", OneOf("desc")),
            Limit,
            Offset
        );

    /// <summary>Reading a thread's history with GET.</summary>
    public static RequestFields GetHistory { get; } = Query(("before", AnyString), Limit);

    /// <summary>Reading a thread's history with POST.</summary>
    public static RequestFields PostHistory { get; } = new(("before", ValidateBefore), ("checkpoint", Latest.Validate), Limit);

    /// <summary>Reading a thread's state with GET.</summary>
    public static RequestFields GetState { get; } = Query(("subgraphs", Flag));

    /// <summary>Reading a thread's state at a checkpoint with POST.</summary>
    public static RequestFields PostState { get; } = new(("checkpoint", Checkpoint.Validate), ("subgraphs", Flag));

    /// <summary>Streaming a thread's runs.</summary>
    public static RequestFields StreamThread { get; } = Query(("stream_mode", OneOf("run_modes")), ("stream_modes", OneOf("run_modes")));

    /// <summary>Subscribing to a thread's events. All events have depth 0.</summary>
    public static RequestFields Subscribe { get; } =
        new(
            ("channels", Strings),
            ("namespaces", Require("an array of namespaces", value => value.ValueKind == JsonValueKind.Array)),
            ("depth", Between(0, int.MaxValue)),
            ("since", Require("a sequence number", value => value.ValueKind == JsonValueKind.Number && value.TryGetInt64(out _)))
        );

    /// <summary>The envelope of a thread command.</summary>
    public static RequestFields ThreadCommand { get; } = new(("id", AnyValue), ("method", AnyString), ("params", AnyObject));

    /// <summary>The parameters of <c>run.start</c>.</summary>
    public static RequestFields StartCommand { get; } =
        new(
            ("assistant_id", AnyString),
            ("assistantId", AnyString),
            ("input", AnyValue),
            ("metadata", AnyObject),
            ("config", Config.Validate),
            ("context", AnyValue),
            ("multitask_strategy", Strategy),
            ("multitaskStrategy", Strategy)
        );

    /// <summary>One response in <c>input.respond</c>.</summary>
    public static RequestFields Response { get; } =
        new(("namespace", NoSubgraph), ("interrupt_id", AnyString), ("interruptId", AnyString), ("response", AnyValue));

    /// <summary>The parameters of <c>input.respond</c>.</summary>
    public static RequestFields RespondCommand { get; } =
        Response.With(("responses", AnyValue), ("metadata", AnyObject), ("config", Config.Validate), ("strict_resume", Flag));

    /// <summary>The parameters of <c>state.get</c>.</summary>
    public static RequestFields StateCommand { get; } = new(("namespace", NoSubgraph), ("keys", Strings));

    /// <summary>The parameters of <c>state.listCheckpoints</c>.</summary>
    public static RequestFields CheckpointsCommand { get; } = new(("namespace", NoSubgraph), ("before", AnyString), Limit);

    /// <summary>The parameters of <c>agent.getTree</c>.</summary>
    public static RequestFields TreeCommand { get; } = new(("run_id", AnyString), ("runId", AnyString));

    /// <summary>Deleting a store item.</summary>
    public static RequestFields DeleteItem { get; } = new(("namespace", Strings), ("key", AnyString));

    /// <summary>Writing a store item.</summary>
    public static RequestFields PutItem { get; } =
        DeleteItem.With(
            ("value", AnyObject),
            ("index", Unsupported("The whole value is always indexed.")),
            (
                "ttl",
                Require("a positive number of minutes, up to 100 years", value =>
                    value.ValueKind == JsonValueKind.Number && value.TryGetDouble(out var minutes) && minutes is > 0 and <= MaxTtlMinutes
                )
            )
        );

    /// <summary>Reading a store item.</summary>
    public static RequestFields GetItem { get; } = Query(("namespace", AnyValue), ("key", AnyString), ("refresh_ttl", NoRefresh));

    /// <summary>Searching store items.</summary>
    public static RequestFields SearchItems { get; } =
        new(("namespace_prefix", Strings), ("filter", Filter), ("query", AnyString), ("refresh_ttl", NoRefresh), Limit, Offset);

    /// <summary>Listing the store's namespaces.</summary>
    public static RequestFields ListNamespaces { get; } = new(("prefix", Strings), ("suffix", Strings), ("max_depth", Between(1, int.MaxValue)), Limit, Offset);

    // A client's settings can hold keys and identities, so they are neither stored nor sent to a worker.
    private static void ValidateConfigurable(JsonElement value, string path)
    {
        AnyObject(value, path);
        if (value.FindMember("checkpoint_id") is { ValueKind: not JsonValueKind.Null } checkpoint)
        {
            NoFork(checkpoint, $"{path}.checkpoint_id");
        }
    }

    // The checkpoint is an id, a checkpoint object, or a configuration that contains such an object.
    private static void ValidateBefore(JsonElement value, string path)
    {
        if (value.ValueKind != JsonValueKind.String)
        {
            Checkpoint.Validate(value.FindMember("configurable") ?? value, path);
        }
    }
}

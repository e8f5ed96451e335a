using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Files;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>A call to one of this peer's own tools, which is a stream if it has a reader. Involves no payment and no RPC.</summary>
internal sealed class LocalToolCall(InvocationServices services, ToolCommands.Invoke command, string name, TokenRecipient? reader)
    : ToolCall(services, command, name)
{
    protected override async Task<Reply<InvocationResult>> ExecuteAsync()
    {
        var catalog = Services.Catalog;

        // A client's retry can reach a restarted peer before its registry is loaded.
        await catalog.Loaded.WaitAsync(Deadline).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!catalog.Loaded.IsCompleted)
        {
            return TimedOut();
        }

        var tool = catalog.FindForLocalCall(Name);
        var isAbsent = tool is null && Services.Slots.FindDeparted(Name) is { } departed && Command.Scope.CanCall(departed.Audience);
        if (isAbsent)
        {
            return Defer(SlotPool.Absent);
        }

        // The tool may have been replaced while the call was waiting.
        if (tool is not null && !Command.Scope.CanCall(tool.Definition.Audience))
        {
            return ProjectScope.Outside(ErrorCodes.ToolNotFound, "The tool");
        }

        if (Validate(tool) is { } invalid)
        {
            // A blocked MCP tool is reported as blocked, because the parameters may be valid for its server's new schema.
            var block = await catalog.FindBlockAsync(catalog.FindRegistered(Name), caller: null, CancellationToken.None).ConfigureAwait(false);
            return await Reservation.RejectAsync(block ?? invalid).ConfigureAwait(false);
        }

        var slots = ToolSlots.IsProgram(tool!.Provider) ? Services.Slots.Find(Name, tool.Provider) : null;
        var needsTurn = slots is not null && Turn is null && Command.Waiting != CallWaiting.Never;
        if (needsTurn)
        {
            var ended = await WaitForTurnAsync().ConfigureAwait(false);
            if (ended is not null)
            {
                return await Reservation.RejectAsync(ended).ConfigureAwait(false);
            }

            // The catalog may have changed during the wait, so the call starts over with its turn.
            return await ExecuteAsync().ConfigureAwait(false);
        }

        var taken = slots?.Take(LocalKey.Caller, isStranger: false) ?? Slot.None;
        using var slot = taken.Value;
        if (taken.IsRefused)
        {
            return Defer(taken.Refusal);
        }

        return await StartAsync(tool).ConfigureAwait(false);
    }

    /// <summary>Returns a refusal if the tool is missing, does not support this kind of call, or does not accept the parameters.</summary>
    private Refusal? Validate(RegisteredTool? tool)
    {
        var isStream = reader is not null;
        if (tool is null || tool.Definition.Streams != isStream)
        {
            var kind = isStream ? "streaming" : "non-streaming";
            return new Refusal(ErrorCodes.ToolNotFound, $"This peer has no {kind} tool '{Name}'. Search for the available tools.");
        }

        return BindParameters(tool.Definition.InputSchema);
    }

    /// <summary>Opens the reservation, and runs the tool until it finishes, reaches its time limit or is aborted.</summary>
    private async Task<Reply<InvocationResult>> StartAsync(RegisteredTool tool)
    {
        // The reservation comes before the run, because the session may refuse the call, or another call may hold its idempotency key.
        if (await Reservation.OpenAsync().ConfigureAwait(false) is { } refused)
        {
            return refused;
        }

        var runner = Services.Catalog.Runners.GetRunner(tool.Provider);

        // A task ends its step's run itself.
        var maxDuration = Command.IsTaskStep ? ToolLimits.MaxAgentRunDuration : runner.MaxRunDuration;

        // With the caller's own key, the tool runs past the deadline so that a retry can get the result.
        var deadline = CallerHasKey ? CancellationToken.None : Deadline;
        using var limit = new TimedCancellation(maxDuration, Services.Peer.Time, deadline);
        var run = RunAsync(tool, runner, limit.Token);
        var first = await Task.WhenAny(run, Aborted).ConfigureAwait(false);
        if (first != run)
        {
            await limit.CancelAsync().ConfigureAwait(false);
        }

        return await run.ConfigureAwait(false);
    }

    /// <summary>Runs the tool, and ends the reservation with its outcome.</summary>
    private async Task<Reply<InvocationResult>> RunAsync(RegisteredTool tool, IToolRunner runner, CancellationToken limit)
    {
        var free = Amount.Zero(tool.Definition.Price.Currency);
        var parameters = Parameters.Length == 0 ? "{}" : Parameters;
        var call = new PricedCall(LocalKey, new ToolPrice(free))
        {
            OnProgress = OnProgress,
            ConversationTag = ConversationTag,
            Lessons = Command.Lessons,
            Caller = Caller,
        };
        IDisposable? waiting = null;
        try
        {
            var unready = await runner.PrepareAsync(tool.Definition, tool.Provider.Configuration, caller: null, limit).ConfigureAwait(false);
            if (unready is not null)
            {
                return await Reservation.ReleaseAsync(unready).ConfigureAwait(false);
            }

            if (GetConfiguration(tool) is not { } configuration)
            {
                var denied = ProjectScope.Outside(ErrorCodes.OperationDenied, "A folder that this tool would read");
                return await Reservation.ReleaseAsync(denied).ConfigureAwait(false);
            }

            var limited = new RateLimitedRun(Name, call, RemainingWait, Services.Peer.Time, Services.Slots.Draining.Token)
            {
                IsTaskStep = Command.IsTaskStep,
                OnWaiting = () => waiting = Services.Slots.LimitedCalls.TryBegin(),
            };
            if (reader is not null)
            {
                var tokens = limited.StreamAsync(runner.StreamAsync(tool.Definition, configuration, parameters, call, limit), limit);
                return await DeliverAsync(tokens, reader, free).ConfigureAwait(false);
            }

            var configured = tool with { Provider = tool.Provider with { Configuration = configuration } };
            var sent = runner.WithCaller(parameters, Services.Catalog.Self);
            var run = await limited
                .RunAsync(() => FileCalls.RunAsync(Services.Files.Store, Services.Catalog, configured, sent, call, limit), limit)
                .ConfigureAwait(false);
            if (run.IsUnsent)
            {
                return await DeferUnrunAsync(run).ConfigureAwait(false);
            }

            return await CommitAsync(run, free).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            if (Aborted.IsCompleted)
            {
                return await CommitAsync(ToolRunResult.Canceled, free).ConfigureAwait(false);
            }

            return await Reservation.ReleaseAsync(TimedOut(), mayHaveRun: true).ConfigureAwait(false);
        }
        finally
        {
            waiting?.Dispose();
        }
    }

    /// <summary>Passes tokens on until the tool ends or fails, or the recipient is gone. Then records the result.</summary>
    private async Task<Reply<InvocationResult>> DeliverAsync(IAsyncEnumerable<ToolToken> tokens, TokenRecipient recipient, Amount free)
    {
        await foreach (var token in tokens.ConfigureAwait(false))
        {
            if (token.Unrun is { } unrun)
            {
                return await DeferUnrunAsync(unrun).ConfigureAwait(false);
            }

            if (token.Error is not null)
            {
                return await CommitAsync(recipient.End(token.Error), free).ConfigureAwait(false);
            }

            var isDelivered = await recipient.DeliverAsync([token.Text], free).ConfigureAwait(false);
            if (!isDelivered)
            {
                return await CommitAsync(recipient.End(TokenRecipient.Gone.ToErrorText()), free).ConfigureAwait(false);
            }
        }

        return await CommitAsync(recipient.End(error: null), free).ConfigureAwait(false);
    }

    /// <summary>
    /// Returns the tool's configuration for this call. If the call specifies a folder, the configuration tells the tool to read that folder. This applies only
    /// to tools that are reserved for this peer's own agents. Returns null if the tool would read only other projects' folders. Also sets the kind
    /// of the call's step in the trace.
    /// </summary>
    private string? GetConfiguration(RegisteredTool tool)
    {
        var configuration = tool.Provider.Configuration;
        if (!Services.Catalog.Local.Contains(tool))
        {
            return configuration;
        }

        var settings = StrictJson.ParseNode(configuration)!.AsObject();
        var isPrivate = settings[ToolFolders.PrivateSetting]?.GetValue<bool>() ?? false;
        Reservation.Kind = isPrivate ? StepKinds.Private : StepKinds.Tool;

        // A private tool must not read a folder that holds another project.
        var granted = Command.Folder is { } named ? [named] : Services.Peer.Options.LocalTools?.Folders ?? [];
        var namesFolder = Command.Folder is not null;
        var allowed = granted.Where(path => !isPrivate || !Services.Peer.Directory.Projects.HasOtherProject(path, Command.Scope, namesFolder)).ToList();
        var isAnyDenied = allowed.Count < granted.Count;
        if (isAnyDenied && allowed.Count == 0)
        {
            return null;
        }

        if (namesFolder || isAnyDenied)
        {
            settings["folder"] = allowed[0];
        }

        return settings.ToJsonString();
    }
}

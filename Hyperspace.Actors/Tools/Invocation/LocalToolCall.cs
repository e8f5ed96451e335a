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

        var kind = reader is null ? "non-streaming" : "streaming";
        var tool = catalog.FindForLocalCall(Name);
        if (tool is null && Services.Slots.FindDeparted(Name) is { } departed && Command.Scope.CanCall(departed.Audience))
        {
            return Defer(SlotPool.Absent);
        }

        // The tool may have been replaced while the call was waiting.
        if (tool is not null && !Command.Scope.CanCall(tool.Definition.Audience))
        {
            return ProjectScope.Outside(ErrorCodes.ToolNotFound, "The tool");
        }

        var invalid =
            tool is null || tool.Definition.Streams != (reader is not null)
                ? new Refusal(ErrorCodes.ToolNotFound, $"This peer has no {kind} tool '{Name}'. Search for the available tools.")
                : catalog.Schemas.Validate(tool.Definition.InputSchema, Command.Params);
        if (invalid is not null)
        {
            var block = await catalog.FindBlockAsync(catalog.FindRegistered(Name), caller: null, CancellationToken.None).ConfigureAwait(false);
            return await Reservation.RejectAsync(block ?? invalid).ConfigureAwait(false);
        }

        var slots = ToolSlots.IsProgram(tool!.Provider) ? Services.Slots.Find(Name, tool.Provider) : null;
        if (slots is not null && Turn is null && Command.Waiting != CallWaiting.Never)
        {
            return await WaitForTurnAsync().ConfigureAwait(false) is { } ended
                ? await Reservation.RejectAsync(ended).ConfigureAwait(false)
                : await ExecuteAsync().ConfigureAwait(false);
        }

        var taken = slots?.Take(LocalKey.Caller, isStranger: false) ?? Slot.None;
        using var slot = taken.Value;
        return taken.IsRefused ? Defer(taken.Refusal) : await StartAsync(tool).ConfigureAwait(false);
    }

    private async Task<Reply<InvocationResult>> StartAsync(RegisteredTool tool)
    {
        if (await Reservation.OpenAsync().ConfigureAwait(false) is { } refused)
        {
            return refused;
        }

        // With the caller's own key, the tool runs past the deadline so that a retry can get the result. A task ends its step's run itself.
        var runner = Services.Catalog.Runners.GetRunner(tool.Provider);
        var maxDuration = Command.IsTaskStep ? ToolLimits.MaxAgentRunDuration : runner.MaxRunDuration;
        using var limit = new TimedCancellation(maxDuration, Services.Peer.Time, CallerHasKey ? default : Deadline);
        var run = RunAsync(tool, runner, limit.Token);
        if (await Task.WhenAny(run, Aborted).ConfigureAwait(false) != run)
        {
            await limit.CancelAsync().ConfigureAwait(false);
        }

        return await run.ConfigureAwait(false);
    }

    private async Task<Reply<InvocationResult>> RunAsync(RegisteredTool tool, IToolRunner runner, CancellationToken limit)
    {
        var free = Amount.Zero(tool.Definition.Price.Currency);
        var parameters = Command.Params.Length == 0 ? "{}" : Command.Params;
        var call = new PricedCall(LocalKey, new ToolPrice(free))
        {
            OnProgress = OnProgress,
            ConversationTag = ConversationTag,
            Lessons = Command.Lessons,
        };
        try
        {
            var unready = await runner.PrepareAsync(tool.Definition, tool.Provider.Configuration, caller: null, limit).ConfigureAwait(false);
            if (unready is not null || GetConfiguration(tool) is not { } configuration)
            {
                return await Reservation
                    .ReleaseAsync(unready ?? ProjectScope.Outside(ErrorCodes.OperationDenied, "A folder that this tool would read"))
                    .ConfigureAwait(false);
            }

            if (reader is null)
            {
                var configured = tool with { Provider = tool.Provider with { Configuration = configuration } };
                var sent = runner.WithCaller(parameters, Services.Catalog.Self);
                var run = await FileCalls.RunAsync(Services.Files.Store, Services.Catalog, configured, sent, call, limit).ConfigureAwait(false);
                return run.IsUnsent ? await DeferUnrunAsync(run).ConfigureAwait(false) : await CommitAsync(run, free).ConfigureAwait(false);
            }

            await foreach (var token in runner.StreamAsync(tool.Definition, configuration, parameters, call, limit).ConfigureAwait(false))
            {
                if (token.Error is not null || !await reader.DeliverAsync([token.Text], free).ConfigureAwait(false))
                {
                    return await CommitAsync(reader.End(token.Error ?? TokenRecipient.Gone.ToErrorText()), free).ConfigureAwait(false);
                }
            }

            return await CommitAsync(reader.End(null), free).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            return Aborted.IsCompleted
                ? await CommitAsync(ToolRunResult.Canceled, free).ConfigureAwait(false)
                : await Reservation.ReleaseAsync(TimedOut(), mayHaveRun: true).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Returns the tool's configuration for this call. If the call specifies a folder, the configuration tells the tool to read that folder. This applies only
    /// to tools that are reserved for this peer's own agents. Returns null if the tool would read only other projects' folders.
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
        var granted = Command.Folder is { } named ? [named] : Services.Peer.Options.LocalTools?.Folders ?? [];
        var allowed = granted
            .Where(path => !isPrivate || !Services.Peer.Directory.Projects.HasOtherProject(path, Command.Scope, Command.Folder is not null))
            .ToList();
        if (allowed.Count == 0 && granted.Count > 0)
        {
            return null;
        }

        if (Command.Folder is not null || allowed.Count < granted.Count)
        {
            settings["folder"] = allowed[0];
        }

        return settings.ToJsonString();
    }
}

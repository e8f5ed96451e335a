using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>A call to one of this peer's own tools. Involves no payment and no RPC.</summary>
internal sealed class LocalToolCall(InvocationServices services, ToolCommands.Invoke command, string requestId, string name)
    : ToolCall(services, command, requestId)
{
    private bool _isPrivate;

    protected override string StepKind => _isPrivate ? StepKinds.Private : StepKinds.Tool;

    protected override async Task ExecuteAsync(Action<Reply<InvocationResult>> respond, CancellationToken deadline, CancellationToken stopping)
    {
        // With an idempotency key, the tool runs past the deadline so that a retry can get the result.
        using var runTimeout = new TimedCancellation(
            Services.Catalog.FindForLocalCall(name) is { } tool ? Services.Catalog.Runners.GetRunner(tool.Provider).MaxRunDuration : ToolLimits.MaxRunDuration,
            Services.Peer.Time,
            Command.IdempotencyKey is null ? deadline : stopping
        );
        var run = RunAsync(runTimeout.Token);
        if (await Task.WhenAny(run, Aborted).ConfigureAwait(false) != run)
        {
            await runTimeout.CancelAsync().ConfigureAwait(false);
        }

        respond(await run.ConfigureAwait(false));
    }

    private async Task<Reply<InvocationResult>> RunAsync(CancellationToken deadline)
    {
        try
        {
            var (tool, refusal) = await PrepareLocalToolAsync(name, streams: false, deadline).ConfigureAwait(false);
            if (tool is null)
            {
                return refusal!;
            }

            var (runner, free) = (Services.Catalog.Runners.GetRunner(tool.Provider), Amount.Zero(tool.Definition.Price.Currency));
            if (GetConfiguration(tool) is not { } configuration)
            {
                return await ReleaseAsync(ProjectScope.Outside(ErrorCodes.OperationDenied, "A folder that this tool would read")).ConfigureAwait(false);
            }

            var parameters = runner.WithCaller(Command.Params.Length == 0 ? "{}" : Command.Params, Services.Catalog.Self);
            var call = new PricedCall(new CallKey(Services.Catalog.Self.ToString(), RequestId), new ToolPrice(free)) { OnProgress = OnProgress };
            var run = await runner.RunAsync(tool.Definition, configuration, parameters, call, deadline).ConfigureAwait(false);
            return await CommitAsync(run, free, receipt: null).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (deadline.IsCancellationRequested)
        {
            return Aborted.IsCompleted
                ? await CommitAsync(ToolRunResult.Canceled, Amount.Zero(Currency.Usdc), receipt: null).ConfigureAwait(false)
                : await ReleaseAsync(TimedOut(), mayHaveRun: true).ConfigureAwait(false);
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
        _isPrivate = settings[ToolFolders.PrivateSetting]?.GetValue<bool>() ?? false;
        var granted = Command.Folder is { } named ? [named] : Services.Peer.Options.LocalTools?.Folders ?? [];
        var allowed = granted
            .Where(path => !_isPrivate || !Services.Peer.Directory.Projects.HasOtherProject(path, Command.Scope, Command.Folder is not null))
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

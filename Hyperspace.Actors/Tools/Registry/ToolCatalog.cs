using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Registry;

/// <summary>
/// A thread-safe view of the tool registry's latest persisted state. RPC handlers and running calls read the catalog, and only the registry actor updates it.
/// In a follower process, the updates come from that follower's copy of the registry instead.
/// </summary>
internal sealed class ToolCatalog(PeerId self, ToolRunners runners, SchemaCache schemas)
{
    private readonly TaskCompletionSource _loaded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile ToolRegistryState _state = ToolRegistryState.Empty;

    /// <summary>Raised when <see cref="State"/> has changed.</summary>
    public event Action? Changed;

    /// <summary>The id of the peer that provides the tools.</summary>
    public PeerId Self { get; } = self;

    /// <summary>The runners that execute the tools.</summary>
    public ToolRunners Runners { get; } = runners;

    /// <summary>The cache of compiled JSON schemas that is used to validate the parameters of local and remote tools.</summary>
    public SchemaCache Schemas { get; } = schemas;

    /// <summary>A task that completes when the registry has been loaded from its journal.</summary>
    public Task Loaded => _loaded.Task;

    /// <summary>
    /// The tools available only to this peer's agents. Other peers cannot discover, call or buy them, because they are never part of <see cref="State"/>.
    /// </summary>
    public IReadOnlyList<RegisteredTool> Local { get; init; } = [];

    /// <summary>
    /// Finds a tool by name for one of this peer's agents. A registered tool takes precedence over a built-in tool with the same name that needs no
    /// registration. Returns null if there is no such tool.
    /// </summary>
    public RegisteredTool? FindForLocalCall(string name) => State.Tools.GetValueOrDefault(name) ?? Local.FirstOrDefault(tool => tool.Definition.Name == name);

    /// <summary>Finds a tool that is offered, or that was withdrawn because its MCP server changed it or stopped listing it.</summary>
    public RegisteredTool? FindRegistered(string name) => State.Tools.GetValueOrDefault(name) ?? State.Withdrawn.GetValueOrDefault(name);

    /// <summary>
    /// Returns the reason that an MCP tool is blocked, or null if it is not. Report a block instead of "not found" or invalid parameters, because the
    /// parameters may be valid for the server's new schema.
    /// </summary>
    public async Task<Refusal?> FindBlockAsync(RegisteredTool? tool, string? caller, CancellationToken cancellationToken)
    {
        if (tool is not { Provider.Type: McpRunner.TypeName })
        {
            return null;
        }

        var runner = Runners.GetRunner(tool.Provider);
        var refusal = await runner.PrepareAsync(tool.Definition, tool.Provider.Configuration, caller, cancellationToken).ConfigureAwait(false);
        return refusal is not null && McpRunner.IsBlock(refusal) ? refusal : null;
    }

    /// <summary>Notifies a tool's provider that its question will not be answered. Does nothing if the tool is not registered.</summary>
    public Task DismissAsync(string name, string questionId) =>
        State.Tools.GetValueOrDefault(name)?.Provider is { } provider
            ? Runners.GetRunner(provider).DismissAsync(provider.Configuration, questionId)
            : Task.CompletedTask;

    /// <inheritdoc cref="PublicOffersSource"/>
    public async Task<PublicOffers> GetPublicOffersAsync(CancellationToken cancellationToken)
    {
        await Loaded.WaitAsync(cancellationToken).ConfigureAwait(false);
        var state = State;
        var tools = state.Tools.Values.Select(tool => tool.Definition).Where(tool => tool.Audience.IsPublic).ToList();
        var models = state.Models.Values.Select(model => model.Describe()).Where(model => model.Audience.IsPublic).ToList();
        var hasPrices = tools.Exists(tool => !tool.Price.IsZero) || models.Exists(model => !model.Price.IsZero);
        return new PublicOffers(tools.Count > 0, models.Count > 0, hasPrices);
    }

    /// <summary>The registered tools of all audiences.</summary>
    public ToolRegistryState State
    {
        get => _state;
        set
        {
            _state = value;
            _loaded.TrySetResult();
            Changed?.Invoke();
        }
    }
}

using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Registry;

/// <summary>
/// The registry as of its last journalled event, for readers on other threads: the rpc handlers and running invocations.
/// Only the registry actor writes it, and at a member of a cluster who follows that.
/// </summary>
internal sealed class ToolCatalog(PeerId self, ToolRunners runners, SchemaCache schemas)
{
    private readonly TaskCompletionSource _read = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _version;
    private volatile ToolRegistryState _state = ToolRegistryState.Empty;

    /// <summary>Whose tools these are.</summary>
    public PeerId Self { get; } = self;

    /// <summary>Who carries them out.</summary>
    public ToolRunners Runners { get; } = runners;

    /// <summary>Who checks parameters, of own tools and of others'.</summary>
    public SchemaCache Schemas { get; } = schemas;

    /// <summary>Ends when the registry has been read from its journal.</summary>
    public Task Read => _read.Task;

    /// <summary>
    /// Tools for this peer's own agents. They are never part of <see cref="State"/>, which is all that others can find, call and buy from.
    /// </summary>
    public IReadOnlyList<RegisteredTool> Local { get; init; } = [];

    /// <summary>What this peer's own agents call by a name: the registered tool, else the local one, else null.</summary>
    public RegisteredTool? FindOwn(string name) => State.Tools.GetValueOrDefault(name) ?? Local.FirstOrDefault(tool => tool.Definition.Name == name);

    /// <summary>How often <see cref="State"/> was set.</summary>
    public long Version => Interlocked.Read(ref _version);

    /// <summary>The registered tools: what others may find and call.</summary>
    public ToolRegistryState State
    {
        get => _state;
        set
        {
            _state = value;
            Interlocked.Increment(ref _version);
            _read.TrySetResult();
        }
    }
}

using Akka.Actor;
using Akka.Event;
using Akka.Persistence;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools;

/// <summary>
/// The registry of this peer's tools. For each command, the actor persists the events that <see cref="ToolRegistryState"/> produces and then replies.
/// <see cref="RegistryProjections"/> publishes the state to the rest of the peer, and a <see cref="McpConnectorActor"/> manages the MCP server connections.
/// </summary>
internal sealed class ToolRegistryActor : JournaledActor, IWithTimers
{
    private const int SnapshotInterval = 200;

    private readonly Seller _seller;
    private readonly ToolCatalog _catalog;
    private readonly McpServerPool _servers;
    private readonly RegistryProjections _projections;
    private readonly AgentCardReader _cards;
    private ToolRegistryState _state = ToolRegistryState.Empty;
    private IActorRef _connector = ActorRefs.Nobody;

    /// <summary>Creates the registry actor.</summary>
    public ToolRegistryActor(Seller seller, McpServerPool servers, RegistryProjections projections, AgentCardReader cards)
        : base("tool-registry", Journals.Default)
    {
        _seller = seller;
        _catalog = seller.Catalog;
        _servers = servers;
        _projections = projections;
        _cards = cards;

        Recover<SnapshotOffer>(offer => _state = (ToolRegistryState)offer.Snapshot);
        Recover<ToolRegistryEvent>(evt => _state = _state.Apply(evt));
        Recover<RecoveryCompleted>(_ => Start());

        Command<ToolCommands.Register>(command => RequireFullProfile(() => Register(command)));
        Command<ToolCommands.Unregister>(command => PersistAndReply(_state.Decide(command with { Name = GetToolName(command.Name) }), CreateRegisteredReply));
        Command<ToolCommands.SetPrice>(command => PersistAndReply(_state.Decide(command with { Name = GetToolName(command.Name) }), CreateRegisteredReply));
        Command<ToolCommands.RegisterCapability>(command => RequireFullProfile(() => PersistAndReply(_state.Decide(command), CreateRegisteredReply)));
        Command<ToolCommands.UnregisterCapability>(command => PersistAndReply(_state.Decide(command), CreateRegisteredReply));
        Command<ToolCommands.List>(command => Sender.Tell(List(command.Filter)));
        Command<ToolCommands.CheckBackends>(_ => CheckBackendsAsync(_state).PipeTo(Sender));
        Command<BackendChanged>(OnBackendChanged);
        Command<RecheckBackends>(_ => Recheck());

        Command<SellerLessonCommands.List>(list =>
            Sender.Tell(new SellerLessons([.. _state.LessonBook.List(list.Tool is null ? null : GetToolName(list.Tool))]))
        );
        Command<SellerLessonCommands.Add>(command => ChangeLessons(_state.LessonBook.Decide(command with { Tool = GetToolName(command.Tool) })));
        Command<SellerLessonCommands.Propose>(command => ChangeLessons(_state.LessonBook.Decide(command)));
        Command<SellerLessonCommands.Review>(command => ChangeLessons(_state.LessonBook.Decide(command)));

        Command<AddModels>(command => RequireFullProfile(() => PersistAndReply(_state.Decide(command), names => ListModels(_state, names))));
        Command<ModelCommands.Remove>(Remove);
        Command<ModelCommands.List>(_ => Sender.Tell(ListModels(_state, _state.Models.Keys)));

        Command<ToolCommands.RegisterMcpServer>(command => RequireFullProfile(() => _connector.Forward(command)));
        Command<ToolCommands.PrepareMcpLogin>(command => RequireFullProfile(() => _connector.Forward(command)));
        Command<ToolCommands.StoreMcpLogin>(command => RequireFullProfile(() => _connector.Forward(command)));
        Command<AttachMcpServer>(Attach);
        Command<McpToolsListed>(SyncMcpTools);

        Command<ToolCommands.AnnounceAgent>(command => RequireFullProfile(() => ReadAgentCard(command, Sender)));
        Command<AgentCardReadResult>(read =>
            PersistAndReply(_state.Decide(read), names => new AgentAnnounced(GetToolId(names[0]), read.GetRegistrationNote(names[0]), GetAudience(names[0])))
        );
    }

    /// <summary>
    /// The refusal that is returned when a change cannot be persisted. The same refusal is returned while the registry restarts after such a failure.
    /// </summary>
    public static Refusal JournalFailed { get; } =
        new(
            ErrorCodes.JournalFailed,
            "Could not write the tool registry's journal. Nothing was changed. Check the disk that holds the data directory, then try again."
        );

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object WriteFailedReply => JournalFailed;

    protected override string? HealthProblem
    {
        get
        {
            var failing = _state.Servers.Where(server => _servers.IsFailing(server.Key));
            var names = failing.Select(server => server.Value.Prefix).Order(StringComparer.Ordinal).ToList();
            return names.Count > 0 ? $"Unavailable MCP servers: {string.Join(", ", names)}." : null;
        }
    }

    /// <summary>Returns the name of a local tool, given either its id or its name.</summary>
    private string GetToolName(string tool) => tool.StartsWith($"{_catalog.Self}/", StringComparison.Ordinal) ? new ToolId(tool).GetName() : tool;

    private string GetToolId(string name) => ToolDefinitionValidation.CreateId(_catalog.Self, name).Value;

    private ToolRegistered CreateRegisteredReply(IReadOnlyList<string> names) => new(GetToolId(names[0]), GetAudience(names[0]));

    private Audience GetAudience(string name) =>
        _state.Tools.GetValueOrDefault(name)?.Definition.Audience ?? _state.Described.GetValueOrDefault(name)?.Audience ?? Audience.Private;

    private static SoldModels ListModels(ToolRegistryState state, IEnumerable<string> names) => new([.. names.Select(name => state.Models[name])]);

    private void Remove(ModelCommands.Remove command)
    {
        var before = _state;
        PersistAndReply(_state.Decide(command), names => ListModels(before, names));
    }

    private void ChangeLessons(ToolDecision decision) =>
        PersistAndReply(decision, _ => new SellerLessons([.. decision.Events.Cast<SellerLessonsChanged>().SelectMany(changed => changed.Lessons)]));

    private ToolList List(ProviderFilter filter) =>
        new([
            .. _catalog
                .State.Tools.Values.Where(t => filter.Includes(t.Provider))
                .Select(t => new DiscoveredTool(
                    ToolDefinitionValidation.CreateId(_catalog.Self, t.Definition.Name),
                    t.Definition,
                    _catalog.Self.ToString(),
                    MinReputationFilter.Unknown,
                    Score: 1,
                    DiscoveryTiers.Registry
                )
                {
                    Relation = PeerRelation.Self,
                }),
        ]);

    private async Task<BackendList> CheckBackendsAsync(ToolRegistryState state)
    {
        var servers = await Task.WhenAll(state.Servers.Select(server => _servers.CheckAsync(server.Key, server.Value.Prefix)));
        var failing = state.Tools.Values.Where(tool => tool.Provider.Type != McpRunner.TypeName).Select(_seller.Backends.Describe).OfType<FailingTool>();
        return new BackendList(servers, [.. failing]);
    }

    /// <summary>Returns the state as buyers see it, with each tool's availability, refund policy and approved lessons.</summary>
    private ToolRegistryState GetOffered()
    {
        var tools = _state.Tools;
        foreach (var (name, tool) in _state.Tools)
        {
            var hasNoRefunds = !_seller.Peer.Options.RefundsFailedCalls && !tool.Definition.Price.IsZero;
            var definition = tool.Definition with
            {
                IsUnavailable = _seller.Backends.IsDown(tool),
                HasNoRefunds = hasNoRefunds,
                IsFromToken = tool.Provider.TokenId is not null,
                Lessons = _state.LessonBook.JoinApproved(name),
            };
            tools = tools.SetItem(name, tool with { Definition = definition });
        }

        return _state with
        {
            Tools = tools,
        };
    }

    private void OnBackendChanged(BackendChanged change)
    {
        if (!_state.Tools.TryGetValue(change.Tool, out var tool))
        {
            return;
        }

        if (!change.IsDown)
        {
            Log.Info("Tool {0} is available again", change.Tool);
        }
        else if (_seller.Backends.Describe(tool) is { IsUnavailable: true } failing)
        {
            Log.Warning("Tool {0} is unavailable until its backend recovers. {1}", change.Tool, failing.Error);
        }

        _projections.OnChanged(GetOffered());
        Recheck();
    }

    private void Recheck()
    {
        if (_state.Tools.Values.Where(_seller.Backends.IsDown).ToList() is { Count: > 0 } down)
        {
            Task.WhenAll(down.Select(_seller.Backends.RecheckAsync)).LogFailure(Log, "probe a tool's backend");
            Timers.StartSingleTimer(nameof(RecheckBackends), new RecheckBackends(), ToolLimits.OutageCheckInterval);
        }
    }

    private void Start()
    {
        Context.System.EventStream.Subscribe<BackendChanged>(Self);
        _projections.OnRecovered(GetOffered());
        Recheck();
        _connector = Context.ActorOf(ActorProps.Create(() => new McpConnectorActor(_catalog, _servers)), "mcp-connector");
    }

    // A light peer announces and serves nothing, so its tools could never be called.
    private void RequireFullProfile(Action then)
    {
        if (_projections.CanPublish)
        {
            then();
            return;
        }

        Sender.Tell(
            new Refusal(
                ErrorCodes.OperationDenied,
                "A peer with the light profile cannot offer tools, because it does not announce tools or serve calls. Start the peer with --profile full."
            )
        );
    }

    private void Register(ToolCommands.Register command)
    {
        if (command.Provider.Type == McpRunner.TypeName)
        {
            Sender.Tell(new Refusal(ErrorCodes.InvalidParams, "MCP tools cannot be registered directly. Use bridge.registerMCPServer."));
            return;
        }

        // A registered tool would receive the calls that the owner's agents make to the built-in tool.
        if (command.Provider.TokenId is not null && _catalog.Local.Any(tool => tool.Definition.Name == command.Definition.Name))
        {
            Sender.Tell(ToolRegistryState.NameTaken(command.Definition.Name));
            return;
        }

        if (_catalog.Runners.Validate(command.Provider) is { } refusal)
        {
            Sender.Tell(refusal);
            return;
        }

        var definition = string.IsNullOrWhiteSpace(command.Definition.InputSchema)
            ? command.Definition with
            {
                InputSchema = _catalog.Runners.GetDefaultSchema(command.Provider) ?? "",
            }
            : command.Definition;
        PersistAndReply(_state.Decide(command with { Definition = definition }), CreateRegisteredReply);
    }

    private void ReadAgentCard(ToolCommands.AnnounceAgent command, IActorRef replyTo) =>
        _cards
            .ReadAsync(command)
            .PipeTo(Self, replyTo, failure: e => new AgentCardReadResult(
                command,
                Json: "",
                Profile: null,
                IsUntrusted: false,
                new Refusal(ErrorCodes.Internal, $"Could not read the agent card: {e.Message}")
            ));

    private void Attach(AttachMcpServer command)
    {
        var decision = _state.Decide(command);
        if (decision.Refusal is not null)
        {
            _connector.Tell(new McpConnectorCommands.Release(command.Spec.Key));
        }

        LogSkippedTools(decision.Skipped);
        var withdrawn = decision.Events.OfType<ToolRemoved>().Select(r => GetToolId(r.Name)).ToList();
        PersistAndReply(decision, names => new McpServerRegistered([.. names.Select(GetToolId)], [.. decision.Skipped.Select(s => s.Message)])
        {
            Audience = GetAudience(names[0]),
            Withdrawn = withdrawn,
            WorkingDirectoryProblem = command.Spec.WorkingDirectoryProblem,
            ToolListWarning = command.ToolListWarning,
            SandboxWarning = command.SandboxWarning,
        });
    }

    private void SyncMcpTools(McpToolsListed listed)
    {
        var decision = _state.Decide(listed);
        LogSkippedTools(decision.Skipped);
        PersistAndReply(decision, _ => Akka.Done.Instance, ActorRefs.Nobody);
    }

    private void LogSkippedTools(IEnumerable<Refusal> skipped)
    {
        foreach (var refusal in skipped)
        {
            Log.Warning("Skipped an MCP tool. {0}", refusal.Message);
        }
    }

    private void PersistAndReply(ToolDecision decision, Func<IReadOnlyList<string>, object> reply, IActorRef? to = null)
    {
        var replyTo = to ?? Sender;
        if (decision.Refusal is { } refusal)
        {
            replyTo.Tell(refusal);
            return;
        }

        if (decision.Events.Count == 0)
        {
            // An earlier command may have made the same change, and still be waiting for the members.
            var unchanged = reply(decision.Names);
            PeerCluster.WaitUntilAppliedAsync(Context.System).PipeTo(replyTo, Self, () => unchanged);
            return;
        }

        PersistAllFor(replyTo, decision.Events, Apply, () =>
        {
            _projections.OnChanged(GetOffered());
            foreach (var evt in decision.Events)
            {
                NotifyConnector(evt);
            }

            foreach (var evt in decision.Events)
            {
                LogEvent(evt);
            }

            _projections.ReplyWhenDelivered(replyTo, reply(decision.Names), PeerCluster.WaitUntilAppliedAsync(Context.System));
        });
    }

    private void LogEvent(ToolRegistryEvent evt)
    {
        switch (evt)
        {
            case ToolAdded { Tool.Definition: var tool }:
                Log.Info("Registered tool {0}, which costs {1}", tool.Name, tool.Price.IsZero ? "nothing" : ToolPrice.From(tool).ToString());
                break;
            case ToolRemoved removed:
                Log.Info("Unregistered tool {0}", removed.Name);
                break;
            case ModelAdded added:
                Log.Info("Selling model {0}", added.Model.Offer.Name);
                break;
            case ModelRemoved removed:
                Log.Info("Stopped selling model {0}", removed.Name);
                break;
        }
    }

    private void Apply(ToolRegistryEvent evt)
    {
        _state = _state.Apply(evt);
        SaveSnapshotEvery(SnapshotInterval, () => _state);
        _projections.Apply(evt);
        if (evt is ToolRemoved removed)
        {
            _seller.Backends.Clear(removed.Name);
        }
    }

    private void NotifyConnector(ToolRegistryEvent evt)
    {
        if (evt is McpServerAdded added)
        {
            _connector.Tell(new McpConnectorCommands.Retain(added.Spec));
        }
        else if (evt is McpServerRemoved removed)
        {
            _connector.Tell(new McpConnectorCommands.Remove(removed.Key));
        }
    }

    private sealed record RecheckBackends;
}

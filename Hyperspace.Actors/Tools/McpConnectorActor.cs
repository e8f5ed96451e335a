using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools;

/// <summary>Messages of the tool registry to its <see cref="McpConnectorActor"/>.</summary>
internal static class McpConnectorCommands
{
    /// <summary>The registry journalled this server: it stays connected.</summary>
    public sealed record Keep(McpServerSpec Spec);

    /// <summary>The registry refused the server's registration, so its connection goes back to what the registry last journalled.</summary>
    public sealed record Release(string Key);

    /// <summary>The registry removed the server: its process ends.</summary>
    public sealed record Remove(string Key);
}

/// <summary>
/// Connects the MCP servers of the tool registry, its parent: starts those that are registered, asks a new one for its tools, and gives the
/// registry every list that a server sends. The registry decides which tools are offered. Limits how many registrations run at once.
/// </summary>
internal sealed class McpConnectorActor : HandlerActor, IWithTimers
{
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly ToolCatalog _catalog;
    private readonly McpServers _servers;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Dictionary<string, Registration> _registrations = new(StringComparer.Ordinal);

    /// <summary>Makes the actor.</summary>
    /// <param name="catalog">The registry's journalled state.</param>
    /// <param name="servers">The connections.</param>
    public McpConnectorActor(ToolCatalog catalog, McpServers servers)
    {
        (_catalog, _servers) = (catalog, servers);
        Receive<ToolCommands.RegisterMcpServer>(Register);
        Receive<Connected>(Offer);
        Receive<McpConnectorCommands.Keep>(Keep);
        Receive<McpConnectorCommands.Release>(release => Release(release.Key, atOnce: false));
        Receive<McpConnectorCommands.Remove>(removed => Remove(removed.Key));
        Receive<RemoveUnregistered>(unused => Release(unused.Key, atOnce: true));
        Receive<Akka.Done>(_ => { });
        Receive<Status.Failure>(failed => _log.Warning(failed.Cause, "An MCP server did not end as it should."));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        // A server whose registration was under way when the registry stopped.
        foreach (var key in _servers.Keys.Except(_catalog.State.Servers.Keys))
        {
            Remove(key);
        }

        var registry = Context.Parent;
        _servers.Listed = (key, tools) => registry.Tell(new FollowMcpServer(key, tools), ActorRefs.NoSender);
        foreach (var (key, server) in _catalog.State.Servers)
        {
            _servers.Add(server.Spec);
            _servers.Start(key);
        }
    }

    protected override void PostStop()
    {
        _servers.Listed = null;
        _stopping.Cancel();
        _stopping.Dispose();
        foreach (var registration in _registrations.Values)
        {
            registration.ReplyTo.Tell(
                ToolRegistryActor.JournalFailed with
                {
                    Message = "The tool registry stopped before the server was registered, so nothing changed. Register it again in a moment.",
                }
            );
        }
    }

    private void Register(ToolCommands.RegisterMcpServer command)
    {
        var spec = new McpServerSpec(command.Url, command.Args, command.Env) { Headers = command.Headers };
        if (spec.Check() is { } refusal)
        {
            Sender.Tell(refusal);
            return;
        }

        if (command.IsStateless && spec.Command is null)
        {
            Sender.Tell(
                new Refusal(
                    ErrorCodes.InvalidParams,
                    "'stateless' lets several processes run a command (stdio://…); an HTTP server runs where it is. Leave it out."
                )
            );
            return;
        }

        if (_registrations.Count >= ToolLimits.McpRegistrations)
        {
            Sender.Tell(new Refusal(ErrorCodes.RateLimited, $"{ToolLimits.McpRegistrations} MCP servers are being registered; try again when one is done."));
            return;
        }

        if (_registrations.Remove(spec.Key, out var earlier))
        {
            // A client that timed out may have asked again, for fewer tools.
            earlier.ReplyTo.Tell(new Refusal(ErrorCodes.Conflict, "The same MCP server was registered again before this was done; that one counts."));
        }

        var registration = new Registration(Sender, command, spec);
        _registrations[spec.Key] = registration;
        _servers.Add(spec);
        _servers
            .ListAsync(spec.Key, command.StartTimeout, _stopping.Token)
            .PipeTo(
                Self,
                success: result => new Connected(registration, result.Connection, result.Refusal),
                failure: e => new Connected(registration, null, new Refusal(ErrorCodes.BridgeFailed, $"The MCP server could not be asked: {e.Message}"))
            );
    }

    /// <summary>Has the registry decide on a connected server's tools, or answers with their names when none was asked for.</summary>
    private void Offer(Connected connected)
    {
        var (replyTo, command, spec) = connected.Registration;
        var key = spec.Key;
        if (_registrations.GetValueOrDefault(key) != connected.Registration)
        {
            return;
        }

        _registrations.Remove(key);
        if (connected.Connection is not { } connection)
        {
            Release(key, atOnce: connected.Refusal!.Code != ErrorCodes.BridgeStarting);
            replyTo.Tell(connected.Refusal);
            return;
        }

        var tools = connection.Tools.Values.OrderBy(t => t.Name, StringComparer.Ordinal).ToList();
        if (command.Tools is null or [])
        {
            Release(key, atOnce: false);
            replyTo.Tell(
                new McpServerRegistered([], [.. tools.Where(t => t.Unusable is not null).Select(t => $"The bridge can't run '{t.Name}': {t.Unusable}.")])
                {
                    Available = [.. tools.Where(t => t.Unusable is null).Select(t => t.Name)],
                }
            );
            return;
        }

        var wanted = command.Tools.Contains(ToolCommands.RegisterMcpServer.AllTools) ? null : command.Tools;
        Context.Parent.Tell(
            new AttachMcpServer(spec, connection.ServerName, tools, wanted, command.Price, command.Capabilities)
            {
                IsStateless = command.IsStateless,
                IsPriceOmitted = command.IsPriceOmitted,
            },
            replyTo
        );
    }

    private void Keep(McpConnectorCommands.Keep keep)
    {
        if (!_registrations.ContainsKey(keep.Spec.Key))
        {
            _servers.Add(keep.Spec);
        }
    }

    // The server is again what the journal says: connected as it was before, or removed. While it is being registered once more, the
    // end of that registration decides.
    private void Release(string key, bool atOnce)
    {
        if (_registrations.ContainsKey(key))
        {
            return;
        }

        if (_catalog.State.Servers.TryGetValue(key, out var registered))
        {
            _servers.Add(registered.Spec);
        }
        else if (atOnce)
        {
            Remove(key);
        }
        else
        {
            Timers.StartSingleTimer(key, new RemoveUnregistered(key), ToolLimits.UnregisteredMcpServerLifetime);
        }
    }

    private void Remove(string key) => _servers.RemoveAsync(key).PipeTo(Self, success: () => Akka.Done.Instance, failure: e => new Status.Failure(e));

    private sealed record Registration(IActorRef ReplyTo, ToolCommands.RegisterMcpServer Command, McpServerSpec Spec);

    private sealed record Connected(Registration Registration, McpConnection? Connection, Refusal? Refusal);

    private sealed record RemoveUnregistered(string Key);
}

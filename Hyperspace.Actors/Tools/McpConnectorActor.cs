using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools;

/// <summary>The messages that the tool registry sends to its <see cref="McpConnectorActor"/>.</summary>
internal static class McpConnectorCommands
{
    /// <summary>A message that tells the connector to keep an MCP server connected. The registry sends it after persisting the server's registration.</summary>
    public sealed record Retain(McpServerSpec Spec);

    /// <summary>
    /// A message that tells the connector that the tool registry refused to register an MCP server. The connector then undoes any connection changes that it
    /// made for that registration.
    /// </summary>
    public sealed record Release(string Key);

    /// <summary>A message that tells the connector to stop an MCP server that the registry has removed.</summary>
    public sealed record Remove(string Key);
}

/// <summary>
/// Manages the MCP server connections for its parent actor, the tool registry. This actor starts registered servers and asks new servers for their tools. Every
/// tool list is forwarded to the registry, which decides which tools to offer. The number of concurrent registrations is limited.
/// </summary>
internal sealed class McpConnectorActor : HandlerActor, IWithTimers
{
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly ToolCatalog _catalog;
    private readonly McpServerPool _servers;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Dictionary<string, Registration> _registrations = new(StringComparer.Ordinal);

    /// <summary>Creates the actor.</summary>
    /// <param name="catalog">The registry's persisted state.</param>
    /// <param name="servers">The pool of server connections.</param>
    public McpConnectorActor(ToolCatalog catalog, McpServerPool servers)
    {
        _catalog = catalog;
        _servers = servers;
        Receive<ToolCommands.RegisterMcpServer>(Register);
        Receive<ToolCommands.PrepareMcpLogin>(PrepareLogin);
        Receive<ToolCommands.StoreMcpLogin>(StoreLogin);
        Receive<Connected>(OnConnected);
        Receive<McpConnectorCommands.Retain>(Retain);
        Receive<McpConnectorCommands.Release>(release => Release(release.Key, immediately: false));
        Receive<McpConnectorCommands.Remove>(removed =>
        {
            _servers.RemoveLogin(removed.Key);
            Remove(removed.Key);
        });
        Receive<RemoveUnregistered>(unused => Release(unused.Key, immediately: true));
        Receive<Akka.Done>(_ => { });
        Receive<Status.Failure>(failed => _log.Warning(failed.Cause, "An MCP server did not shut down cleanly."));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        // Remove servers whose registration was in progress when the registry stopped.
        foreach (var key in _servers.Keys.Except(_catalog.State.Servers.Keys))
        {
            Remove(key);
        }

        var registry = Context.Parent;
        _servers.OnToolsListed = (key, tools) => registry.Tell(new McpToolsListed(key, tools), ActorRefs.NoSender);
        foreach (var (key, server) in _catalog.State.Servers)
        {
            _servers.Add(server.Spec);
            _servers.Start(key);
        }
    }

    protected override void PostStop()
    {
        _servers.OnToolsListed = null;
        _stopping.Cancel();
        _stopping.Dispose();
        foreach (var registration in _registrations.Values)
        {
            registration.ReplyTo.Tell(
                ToolRegistryActor.JournalFailed with
                {
                    Message = "The tool registry stopped before the server was registered. Nothing was changed. Try again shortly.",
                }
            );
        }
    }

    private void Register(ToolCommands.RegisterMcpServer command)
    {
        var spec = new McpServerSpec(command.Url, command.Args, command.Env)
        {
            Headers = command.Headers,
            Sandbox = command.Sandbox,
            IsPublic = command.Audience.IsPublic,
            Name = command.Name,
            WorkingDirectory = command.WorkingDirectory,
        };
        if (spec.Validate() is { } refusal)
        {
            Sender.Tell(refusal);
            return;
        }

        if (_servers.Sandbox.Validate(command.Sandbox) is { } problem)
        {
            Sender.Tell(new Refusal(ErrorCodes.InvalidParams, problem));
            return;
        }

        var replaced = _catalog.State.Servers.GetValueOrDefault(spec.Key)?.Spec.Sandbox;
        var admission = spec.Command is null
            ? new AdmittedServer(command, Warning: null)
            : SandboxPolicy.Admit(command, replaced, Bubblewrap.UnavailableReason);
        if (admission.Value is not { } admitted)
        {
            Sender.Tell(admission.Refusal);
            return;
        }

        if (_registrations.Count >= ToolLimits.MaxMcpRegistrations)
        {
            Sender.Tell(
                new Refusal(
                    ErrorCodes.RateLimited,
                    $"Too many concurrent MCP server registrations; the maximum is {ToolLimits.MaxMcpRegistrations}. Try again when one has finished."
                )
            );
            return;
        }

        if (_registrations.Remove(spec.Key, out var earlier))
        {
            // The latest registration wins: a client that timed out may have retried with fewer tools.
            earlier.ReplyTo.Tell(new Refusal(ErrorCodes.Conflict, "This registration was superseded by a newer registration of the same MCP server."));
        }

        var registration = new Registration(Sender, admitted.Command, spec, admitted.Warning);
        _registrations[spec.Key] = registration;
        _servers.Add(spec);
        _servers
            .ListAsync(spec.Key, command.StartTimeout, _stopping.Token)
            .PipeTo(
                Self,
                success: result => new Connected(registration, result.Connection, result.Refusal),
                failure: e => new Connected(registration, null, new Refusal(ErrorCodes.BridgeFailed, $"Could not list the MCP server's tools: {e.Message}"))
            );
    }

    /// <summary>
    /// Passes the tools of a newly connected MCP server to the registry. If the client did not select any tools to register, replies with the names of the
    /// available tools instead.
    /// </summary>
    private void OnConnected(Connected connected)
    {
        var (replyTo, command, spec, sandboxWarning) = connected.Registration;
        var key = spec.Key;
        if (_registrations.GetValueOrDefault(key) != connected.Registration)
        {
            return;
        }

        _registrations.Remove(key);
        if (connected.Connection is not { } connection)
        {
            Release(key, immediately: connected.Refusal!.Code != ErrorCodes.BridgeStarting);
            replyTo.Tell(connected.Refusal);
            return;
        }

        if (connection.ToolListWarning is { } warning)
        {
            _log.Warning("{0} Server: {1}", warning, spec.Label);
        }

        var tools = connection.Tools.Values.OrderBy(t => t.Name, StringComparer.Ordinal).ToList();
        if (command.Tools is null or [])
        {
            Release(key, immediately: false);
            var unusable = tools.Where(t => t.UnusableReason is not null).Select(t => $"This peer cannot run the MCP tool '{t.Name}': {t.UnusableReason}.");
            var listing = new McpServerRegistered([], [.. unusable])
            {
                Available = [.. tools.Where(t => t.UnusableReason is null).Select(t => t.Name)],
                WorkingDirectoryProblem = spec.WorkingDirectoryProblem,
                ToolListWarning = connection.ToolListWarning,
                SandboxWarning = sandboxWarning,
            };
            replyTo.Tell(listing);
            return;
        }

        var selectedTools = command.Tools.Contains(ToolCommands.RegisterMcpServer.AllTools) ? null : command.Tools;
        Context.Parent.Tell(
            new AttachMcpServer(spec, connection.ServerName, tools, selectedTools, command.Price, command.Capabilities)
            {
                IsStateless = command.IsStateless,
                IsPriceOmitted = command.IsPriceOmitted,
                Audience = command.Audience,
                ToolListWarning = connection.ToolListWarning,
                SandboxWarning = sandboxWarning,
            },
            replyTo
        );
    }

    private void PrepareLogin(ToolCommands.PrepareMcpLogin command)
    {
        var server = Uri.TryCreate(command.Url, UriKind.Absolute, out var parsed) ? parsed : null;
        if (McpLoginStore.ValidateUrl(server) is { } refusal)
        {
            Sender.Tell(refusal);
            return;
        }

        var challenge = _servers.Logins!.GetChallenge(server!);
        Sender.Tell(new McpLoginPrepared(challenge.Scopes, challenge.ResourceMetadata?.AbsoluteUri));
    }

    private void StoreLogin(ToolCommands.StoreMcpLogin command)
    {
        if (_servers.StoreLogin(command.Url, command.Login) is { } refusal)
        {
            Sender.Tell(refusal);
            return;
        }

        var login = _servers.Logins!.Find(new Uri(command.Url));
        var affected = _catalog.State.Servers.Where(server => _servers.Find(server.Key)?.Login == login);
        Sender.Tell(new McpLoginStored([.. affected.Select(server => server.Value.Prefix)]));
    }

    private void Retain(McpConnectorCommands.Retain retain)
    {
        if (!_registrations.ContainsKey(retain.Spec.Key))
        {
            _servers.Add(retain.Spec);
        }
    }

    // Reverts the server to its persisted state by restoring its settings or removing it. A newer registration in progress takes precedence.
    private void Release(string key, bool immediately)
    {
        if (_registrations.ContainsKey(key))
        {
            return;
        }

        if (_catalog.State.Servers.TryGetValue(key, out var registered))
        {
            _servers.Add(registered.Spec);
        }
        else if (immediately)
        {
            Remove(key);
        }
        else
        {
            Timers.StartSingleTimer(key, new RemoveUnregistered(key), ToolLimits.UnregisteredMcpServerLifetime);
        }
    }

    private void Remove(string key) => _servers.RemoveAsync(key).PipeTo(Self, success: () => Akka.Done.Instance, failure: e => new Status.Failure(e));

    private sealed record Registration(IActorRef ReplyTo, ToolCommands.RegisterMcpServer Command, McpServerSpec Spec, string? SandboxWarning);

    private sealed record Connected(Registration Registration, McpConnection? Connection, Refusal? Refusal);

    private sealed record RemoveUnregistered(string Key);
}

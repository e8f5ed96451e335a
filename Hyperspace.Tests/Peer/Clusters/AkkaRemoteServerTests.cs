using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using AkkaRemote;
using Google.Protobuf.Reflection;
using Hyperspace.Actors.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Endpoints.Remoting;
using Hyperspace.Host.Process;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Loop;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests access to a real peer from external actor systems, using the sample's client code.</summary>
public sealed class AkkaRemoteServerTests : IAsyncLifetime
{
    private static readonly TimeSpan Short = TimeSpan.FromSeconds(2);
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-akka-");
    private PeerProcess _peer = null!;

    private string Data => Path.Combine(_directory.FullName, "peer");

    public async Task InitializeAsync() =>
        _peer = await PeerProcess.StartAsync(new PeerOptions { DataDirectory = Data, Remote = new ClusterEndpoint("127.0.0.1", 0) }, 0, default);

    public async Task DisposeAsync()
    {
        await _peer.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [ThoroughFact]
    public async Task Actor_system_with_a_key_can_use_sessions_tools_and_memory()
    {
        await using var tool = await CountingTool.StartAsync();
        using (var api = ApiClient.ForDataDirectory(Data))
        {
            await api.CallAsync(
                "tool.register",
                new JsonObject
                {
                    ["name"] = "count",
                    ["description"] = "Counts how often it served.",
                    ["inputSchema"] = new JsonObject { ["type"] = "object" },
                    ["provider"] = new JsonObject { ["type"] = "http", ["url"] = tool.Url.ToString() },
                    ["audience"] = "public",
                }
            );
        }

        await using var client = new PeerConnection([_peer.RemoteAddress!], KeyOf("orders"));
        var session = await client.AskAsync<SessionInfo>(
            new BeginSession
            {
                Budget = new BudgetTerms { MaxMicro = 1_500_001 },
                ContextJson = """{"order":7}""",
            }
        );
        Assert.Equal(("active", 1_500_001, "USDC"), (session.Status, session.Budget.RemainingMicro, session.Budget.Currency));
        var found = await client.AskAsync<FoundTools>(new DiscoverTools { Query = "counts how often it served" });
        var answer = await client.AskAsync<ToolAnswer>(
            new InvokeTool
            {
                ToolId = found.Tools[0].Id,
                SessionId = session.Id,
                ParamsJson = """{"number":1}""",
            }
        );
        Assert.True(answer.Ok, answer.Error);
        Assert.Equal("served 1", answer.Content);
        session = await client.AskAsync<SessionInfo>(new GetSession { SessionId = session.Id });
        Assert.Equal("""{"order":7}""", session.ContextJson);
        Assert.Equal(found.Tools[0].Id, Assert.Single(session.Trace).Name);

        session = await client.AskAsync<SessionInfo>(new BeginSession { Budget = new BudgetTerms { MaxMicro = 0 } });
        Assert.Equal(("active", 0), (session.Status, session.Budget.MaxMicro));

        await client.AskAsync<StoredNote>(new StoreNote { ContentJson = "\"Invoices go out on Fridays.\"" });
        var notes = await client.AskAsync<RecalledNotes>(new RecallNotes { Query = "when do invoices go out" });
        Assert.Equal("Invoices go out on Fridays.", notes.Notes[0].Content);

        var refused = await Assert.ThrowsAsync<InvalidOperationException>(() => client.AskAsync<SessionInfo>(new GetSession { SessionId = "ses_none" }));
        Assert.StartsWith("SESSION_NOT_FOUND", refused.Message, StringComparison.Ordinal);
        refused = await Assert.ThrowsAsync<InvalidOperationException>(() => client.AskAsync<StoredNote>(new StoreNote { ContentJson = "{" }));
        Assert.StartsWith("INVALID_PARAMS", refused.Message, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Unknown_or_revoked_key_is_denied_access()
    {
        var get = new GetSession { SessionId = "ses_none" };
        var key = KeyOf("orders");
        await using var client = new PeerConnection([_peer.RemoteAddress!], key);
        await Assert.ThrowsAsync<InvalidOperationException>(() => client.AskAsync<SessionInfo>(get));

        // This client trusts the peer's certificate, but the peer does not know the client's key.
        var strangers = new RemoteClientAllowlist(Path.Combine(_directory.FullName, "stranger"));
        Directory.CreateDirectory(Path.Combine(_directory.FullName, "stranger"));
        File.Copy(
            Path.Combine(Data, RemoteClientAllowlist.CertificateFile),
            Path.Combine(_directory.FullName, "stranger", RemoteClientAllowlist.CertificateFile)
        );
        var forged = Path.Combine(_directory.FullName, "stranger.pfx");
        await File.WriteAllBytesAsync(forged, strangers.Allow("orders"));
        await using var stranger = new PeerConnection([_peer.RemoteAddress!], forged);
        await Assert.ThrowsAsync<AskTimeoutException>(() => stranger.AskAsync<SessionInfo>(get, Short));

        new RemoteClientAllowlist(Data).Revoke("orders");
        await Eventually.TrueAsync(() => IsCutOffAsync(client));

        // Other clients are still served.
        await using var other = new PeerConnection([_peer.RemoteAddress!], KeyOf("billing"));
        await Assert.ThrowsAsync<InvalidOperationException>(() => other.AskAsync<SessionInfo>(get));
    }

    [ThoroughFact]
    public async Task Replacing_a_key_under_the_same_name_closes_the_old_keys_connection()
    {
        var get = new GetSession { SessionId = "ses_none" };
        await using var leaked = new PeerConnection([_peer.RemoteAddress!], KeyOf("orders"));
        await Assert.ThrowsAsync<InvalidOperationException>(() => leaked.AskAsync<SessionInfo>(get));
        var clients = new RemoteClientAllowlist(Data);
        clients.Revoke("orders");
        await using var owner = new PeerConnection([_peer.RemoteAddress!], KeyOf("orders"));
        await Eventually.TrueAsync(() => IsCutOffAsync(leaked));
        await Assert.ThrowsAsync<InvalidOperationException>(() => owner.AskAsync<SessionInfo>(get));
    }

    [ThoroughFact]
    public async Task Remote_access_recovers_after_its_actor_system_terminates()
    {
        var access = _peer.Services.GetRequiredService<AkkaRemoteServer>();
        var ended = access.System!;
        await ended.Terminate();
        await Eventually.TrueAsync(() => access.System != ended);
        await using var client = new PeerConnection([_peer.RemoteAddress!], KeyOf("orders"));
        Assert.Equal("active", (await client.AskAsync<SessionInfo>(new BeginSession { Budget = new BudgetTerms { MaxMicro = 1 } })).Status);
    }

    [ThoroughFact]
    public async Task Corrupt_client_list_denies_all_access_without_stopping_the_peer()
    {
        var key = KeyOf("orders");
        var file = Path.Combine(Data, RemoteClientAllowlist.ClientsFile);
        var list = await File.ReadAllBytesAsync(file);
        await _peer.DisposeAsync();
        await File.WriteAllTextAsync(file, "null");
        await InitializeAsync();
        await using (var client = new PeerConnection([_peer.RemoteAddress!], key))
        {
            Assert.True(await IsCutOffAsync(client));
        }

        await File.WriteAllBytesAsync(file, list);
        await using var again = new PeerConnection([_peer.RemoteAddress!], key);
        await Assert.ThrowsAsync<InvalidOperationException>(() => again.AskAsync<SessionInfo>(new GetSession { SessionId = "ses_none" }));
    }

    [Fact]
    public async Task Request_during_startup_is_rejected_as_still_starting()
    {
        var (api, starting) = (_peer.Services.GetRequiredService<JsonRpcDispatcher>(), new PeerHealth(_peer.Services, TimeProvider.System));
        using var system = ActorSystem.Create("starting");
        var actor = system.ActorOf(Props.Create(() => new RemoteApiActor(new Lazy<JsonRpcDispatcher>(api), starting, NullLogger.Instance)));
        var refused = await actor.Ask<RequestRefused>(new GetSession { SessionId = "ses_none" }, HangGuard.Timeout);
        Assert.Equal((ErrorCodes.PeerUnreachable, "The peer is still starting. Try again shortly."), (refused.Code, refused.Message));
        Assert.True(refused.IsStarting);
        await system.Terminate();
    }

    [ThoroughFact]
    public async Task Client_survives_a_contact_point_that_dies_during_the_handshake()
    {
        using var dying = new TcpListener(IPAddress.Loopback, 0);
        dying.Start();
        await using var client = new PeerConnection([$"akka.ssl.tcp://hyperspace@{dying.LocalEndpoint}/user/peer", _peer.RemoteAddress!], KeyOf("orders"));
        for (var attempt = 0; attempt < 2; attempt++)
        {
            await Eventually.TrueAsync(() =>
            {
                client.Tell(new Identify(null));
                return dying.Pending();
            });
            using var connection = await dying.AcceptSocketAsync();
            await connection.ReceiveAsync(new byte[1]);
        }

        Assert.Equal("active", (await client.AskAsync<SessionInfo>(new BeginSession { Budget = new BudgetTerms { MaxMicro = 1 } })).Status);
    }

    [Fact]
    public async Task Client_is_not_granted_access_if_its_key_file_cannot_be_written()
    {
        var result = await Cli.RunAsync(null, "akka", "allow", "orders", Path.Combine(_directory.FullName, "none", "orders.pfx"), "--data", Data);
        Assert.Equal(1, result.ExitCode);
        Assert.Contains("'orders' was not granted access", result.Errors, StringComparison.Ordinal);
        Assert.Empty(new RemoteClientAllowlist(Data).Read());
    }

    [Fact]
    public async Task Messages_that_are_not_requests_are_dropped_without_stopping_the_service()
    {
        await using var client = new PeerConnection([_peer.RemoteAddress!], KeyOf("orders"));
        client.Tell("text");
        client.Tell(PoisonPill.Instance);
        client.Tell(new Akka.Actor.Status.Failure(new InvalidOperationException("made by its name")));
        client.Tell(new Voucher());
        client.Tell(new { Any = "type" });
        await Assert.ThrowsAsync<InvalidOperationException>(() => client.AskAsync<SessionInfo>(new GetSession { SessionId = "ses_none" }));
    }

    [Fact]
    public void Every_remote_message_field_exists_in_the_local_api()
    {
        var methods = _peer.Methods.ToDictionary(method => method.Name);
        foreach (var (request, name, answer) in RemoteMessages.All)
        {
            Assert.Empty(Unknown(request, methods[name].Request.Type));
            if (!answer.Fields.InDeclarationOrder().Any(field => answer.Fields.InDeclarationOrder().Count == 1 && field.IsRepeated))
            {
                Assert.Empty(Unknown(answer, methods[name].Result));
            }
        }

        static IEnumerable<string> Unknown(MessageDescriptor message, Type record) =>
            message
                .Fields.InDeclarationOrder()
                .Select(RemoteMessages.GetName)
                .Except(record.GetProperties().Select(property => JsonNamingPolicy.CamelCase.ConvertName(property.Name)));
    }

    [ThoroughFact]
    public async Task Sample_project_runs()
    {
        var project = Repository.PathOf("examples/akka-remote");
        using var sample = Process.Start(
            new ProcessStartInfo("dotnet", ["run", "--project", project, "--", _peer.RemoteAddress!, KeyOf("orders")])
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
        var errors = sample.StandardError.ReadToEndAsync();
        var output = await sample.StandardOutput.ReadToEndAsync();
        await sample.WaitForExitAsync();
        Assert.True(sample.ExitCode == 0, output + await errors);
        Assert.Contains("note: The order system is called Ada.", output, StringComparison.Ordinal);
    }

    private static async Task<bool> IsCutOffAsync(PeerConnection client)
    {
        try
        {
            await client.AskAsync<SessionInfo>(new GetSession { SessionId = "ses_none" }, Short);
            return false;
        }
        catch (InvalidOperationException)
        {
            return false;
        }
        catch (AskTimeoutException)
        {
            return true;
        }
    }

    private string KeyOf(string name)
    {
        var file = Path.Combine(_directory.FullName, $"{name}.pfx");
        File.WriteAllBytes(file, new RemoteClientAllowlist(Data).Allow(name));
        return file;
    }
}

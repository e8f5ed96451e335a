using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Micropayments.Charge;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Tools.Invocation;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Host;

/// <summary>Tests how a real peer behaves while its database files are temporarily unwritable.</summary>
public sealed class PersistentActorTests : IDisposable
{
    private static readonly (string File, string Table)[] WrittenTables =
    [
        ("journal.db", "journal"),
        ("payments.db", "journal"),
        ("matrix.db", "outcomes"),
        ("records.db", "records"),
    ];
    private static readonly Type[] JournaledActorTypes =
    [
        .. ProductAssemblies.Actors.SelectMany(assembly => assembly.GetTypes()).Where(type => !type.IsAbstract && type.IsAssignableTo(typeof(JournaledActor))),
    ];
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-peer-");

    public void Dispose() => _directory.Delete(recursive: true);

    [ThoroughFact]
    public async Task Every_persistent_actor_reports_a_failed_write_and_recovers_without_a_restart()
    {
        await using var node = await LoopbackSite.StartAsync(site => site.MapPost("/{chainId:int}", HandleChainRpcAsync));
        var options = new PeerOptions
        {
            DataDirectory = _directory.FullName,
            SettlementPeriod = TestNetwork.UnbrokenPeriod,
            Pay = new PayOptions { Listen = new IPEndPoint(IPAddress.Loopback, 0) },
            Chains =
            [
                .. new[] { 101, 102 }.Select(id =>
                    Payer.ChainOf((ulong)id, 0xaa) with
                    {
                        RpcUrl = new Uri($"{node.Urls.First()}/{id}"),
                        Escrow = new byte[] { 0xee }
                            .Concat(new byte[19])
                            .ToArray(),
                    }
                ),
            ],
        };
        await using var peer = await PeerProcess.StartAsync(options, apiPort: 0, default);
        await using var payee = await HostilePeer.StartAsync();
        await payee.DialAsync(peer.Listen[0]);
        var system = peer.Services.GetRequiredService<ActorSystem>();
        var actors = new PersistentActors(
            peer.Services.GetRequiredService<IReadOnlyActorRegistry>(),
            system,
            peer.Services.GetRequiredService<PeerIdentity>(),
            payee.Identity,
            options
        );
        await actors.PrepareAsync();
        var failed = new ConcurrentDictionary<Type, string>();
        system.ActorOf(Props.Create(() => new PersistFailureListener(failed)));

        SetDiskFull(true);
        foreach (var (what, write) in actors.Writes)
        {
            // The first write is in flight while the other two are queued behind it.
            var answers = await Task.WhenAll(write(1), write(2), write(3));
            Assert.All(answers, answer => Assert.True(RefusalOf(answer) == ErrorCodes.JournalFailed, $"Unexpected response to writing {what}: {answer}."));
        }

        SetDiskFull(false);

        // So far, the daily quotas have refused every payment before it reached a channel's journal.
        SetDiskFull(true, only: "payments.db");
        await Eventually.TrueAsync(async () =>
        {
            Assert.All(await Task.WhenAll(actors.Writes["a payment"](1), actors.Writes["a voucher"](1)), answer =>
                Assert.Equal(ErrorCodes.JournalFailed, RefusalOf(answer))
            );
            return failed.ContainsKey(typeof(PayerChannelActor)) && failed.ContainsKey(typeof(PayeeChannelActor));
        });
        SetDiskFull(false, only: "payments.db");

        // If an actor is missing here, add a write for it to PersistentActors.
        await Eventually.PollAsync(
            () => Task.FromResult(string.Join(", ", JournaledActorTypes.Except(failed.Keys).Select(type => type.Name))),
            none => none.Length == 0,
            what: "every persistent actor has had a failed write"
        );
        foreach (var (what, write) in actors.Writes)
        {
            await Eventually.PollAsync(() => write(4), answer => RefusalOf(answer) is null, what: $"{what} is written");
        }
    }

    private static string? RefusalOf(object answer) =>
        answer switch
        {
            Refusal refusal => refusal.Code,
            VoucherRefused refused => refused.Code,
            _ => null,
        };

    /// <summary>Emulates a chain node that reports a token balance for every account and supports no other queries.</summary>
    private static async Task<object> HandleChainRpcAsync(int chainId, HttpRequest request)
    {
        var asked = (await JsonNode.ParseAsync(request.Body))!;
        var id = asked["id"]!.GetValue<long>();
        return asked["method"]!.GetValue<string>() switch
        {
            "eth_chainId" => new
            {
                jsonrpc = "2.0",
                id,
                result = $"0x{chainId:x}",
            },
            "eth_call" => new
            {
                jsonrpc = "2.0",
                id,
                result = "0x" + 1_000_000.ToString("x64", CultureInfo.InvariantCulture),
            },
            _ => new
            {
                jsonrpc = "2.0",
                id,
                error = new { code = -32601, message = "unknown" },
            },
        };
    }

    /// <summary>Makes every write fail as if the disk were full, or restores normal writes.</summary>
    private void SetDiskFull(bool isFull, string? only = null)
    {
        foreach (var (file, table) in WrittenTables.Where(written => (only ?? written.File) == written.File))
        {
            using var connection = new SqliteConnection($"Data Source={Path.Combine(_directory.FullName, file)};Pooling=False");
            connection.Open();
            using var command = connection.CreateCommand();
            command.CommandText = isFull ? $"CREATE TRIGGER full BEFORE INSERT ON {table} BEGIN SELECT RAISE(ABORT, 'disk full'); END" : "DROP TRIGGER full";
            command.ExecuteNonQuery();
        }
    }

    /// <summary>Collects the actor types that log a persist failure.</summary>
    private sealed class PersistFailureListener : ReceiveActor
    {
        public PersistFailureListener(ConcurrentDictionary<Type, string> failed)
        {
            Context.System.EventStream.Subscribe(Self, typeof(Error));
            Receive<Error>(error =>
            {
                if (error.ToString().Contains("Failed to persist", StringComparison.Ordinal))
                {
                    failed.TryAdd(error.LogClass, error.ToString());
                }
            });
        }
    }
}

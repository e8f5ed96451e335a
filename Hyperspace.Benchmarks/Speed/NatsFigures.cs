using System.ComponentModel;
using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Benchmarks.Loop;
using NATS.Client.Core;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>Compares a remote call to a trivial tool with a request-reply exchange of the same bytes through <c>nats-server</c>.</summary>
internal static partial class NatsFigures
{
    /// <summary>The name of the NATS responder in the <c>speed server</c> command.</summary>
    public const string Replier = "nats-replier";

    private const string Subject = "search";
    private const string BaselineName = "request-reply through nats-server";

    /// <exception cref="InvalidOperationException"><c>nats-server</c> is not installed.</exception>
    public static async Task<IReadOnlyList<Figure>> MeasureAsync(CancellationToken cancellationToken)
    {
        using var server = StartServer();
        try
        {
            var url = await ReadUrlAsync(server, cancellationToken);
            await using var pair = await PeerPair.StartAsync(cancellationToken);
            var tool = await pair.RegisterSearchAsync(pair.Provider, cancellationToken);
            var response = await pair.CallAsync(tool, Query(0), cancellationToken);
            await using var replier = await ServerProcess.StartAsync(Replier, [url, response], cancellationToken);
            await using var client = new NatsConnection(new NatsOpts { Url = url });
            var latencies = await InterleavedRunner.MeasureAsync(
                [
                    number => pair.CallAsync(tool, Query(number), cancellationToken),
                    async number =>
                    {
                        var reply = await client.RequestAsync<string, string>(Subject, Query(number).ToJsonString(), cancellationToken: cancellationToken);
                        if (reply.Data != response)
                        {
                            throw new InvalidOperationException($"NATS returned an unexpected reply: {reply.Data}");
                        }
                    },
                    _ => pair.CheckGuardAsync(cancellationToken),
                ],
                cancellationToken
            );
            double P50(int kind) => latencies[kind].Percentile(0.5);
            return
            [
                new Figure("tool.invoke, remote, free, p50", P50(0), "ms", P50(1), BaselineName),
                new Figure("breakdown: guard.check, p50", P50(2), "ms", P50(1), BaselineName),
            ];
        }
        finally
        {
            server.Kill();
            await server.WaitForExitAsync(CancellationToken.None);
        }
    }

    /// <summary>Replies to every request with the same text until standard input closes.</summary>
    public static async Task ReplyAsync(string url, string response, CancellationToken cancellationToken)
    {
        await using var client = new NatsConnection(new NatsOpts { Url = url });
        await using var requests = await client.SubscribeCoreAsync<string>(Subject, cancellationToken: cancellationToken);

        // The server has registered the subscription once it responds to the ping.
        await client.PingAsync(cancellationToken);
        var replying = Task.Run(
            async () =>
            {
                await foreach (var request in requests.Msgs.ReadAllAsync(cancellationToken))
                {
                    await request.ReplyAsync(response, cancellationToken: cancellationToken);
                }
            },
            cancellationToken
        );
        await ServerProcess.SignalReadyAndWaitAsync(url, cancellationToken);
        await requests.UnsubscribeAsync();
        await replying;
    }

    private static JsonObject Query(int number) => new() { ["query"] = $"fox {number}" };

    private static Process StartServer()
    {
        try
        {
            return Process.Start(new ProcessStartInfo("nats-server", ["--addr", "127.0.0.1", "--port", "-1"]) { RedirectStandardError = true })!;
        }
        catch (Win32Exception e)
        {
            throw new InvalidOperationException(
                $"Cannot start nats-server, which is the baseline for this benchmark ({e.Message}). Install it first. "
                    + $"On Debian, run 'apt-get install nats-server'.",
                e
            );
        }
    }

    private static async Task<string> ReadUrlAsync(Process server, CancellationToken cancellationToken)
    {
        while (await server.StandardError.ReadLineAsync(cancellationToken) is { } line)
        {
            if (ListeningAt().Match(line) is { Success: true } match)
            {
                // Keep draining standard error so that the server does not block.
                _ = server.StandardError.ReadToEndAsync(CancellationToken.None);
                return "nats://" + match.Groups["address"].Value;
            }
        }

        throw new InvalidOperationException("nats-server exited before it started listening.");
    }

    [GeneratedRegex(@"Listening for client connections on (?<address>\S+)")]
    private static partial Regex ListeningAt();
}

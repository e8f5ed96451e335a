using Hyperspace.Client;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Interop.Sdks.Scenarios;

/// <summary>The entry point of this assembly: the C# version of interrupted.mjs.</summary>
internal static class InterruptedScript
{
    private const int OwnExitCode = 7;

    public static async Task Main(string[] args)
    {
        var (mode, taskType) = (args[0], args[1]);
        if (mode is "handler" or "exit")
        {
            Console.CancelKeyPress += (_, signal) =>
            {
                signal.Cancel = true;
                Console.WriteLine("handled");
                if (mode == "exit")
                {
                    Environment.Exit(OwnExitCode);
                }
            };
        }

        using var client = new HyperspaceClient();
        var session = mode == "session" ? (await client.CallAsync(new StateBegin(1m))).Id : null;
        var keys = Enumerable.Range(0, 20).Select(item => mode == "keys" ? $"{taskType} {item}" : null);
        await Task.WhenAll(keys.Select(key => client.RunTaskAsync(taskType, "x", idempotencyKey: key, sessionId: session)));
    }
}

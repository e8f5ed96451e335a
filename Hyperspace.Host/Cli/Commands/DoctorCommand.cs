using System.CommandLine;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary><c>hyperspace doctor</c>: what keeps a peer from working, whether it runs or not, and what to do.</summary>
internal static class DoctorCommand
{
    private static readonly TimeSpan LongestAnswer = TimeSpan.FromSeconds(20);

    public static Command Create()
    {
        var options = new StartOptions();
        var command = new Command(
            "doctor",
            "Tell what is wrong with a peer, whether it runs or not, and what to do. "
                + "For one that does not start, give it the options of 'start', too; unless you do, those of its last start count."
        );
        foreach (var option in options.All)
        {
            option.Hidden = true;
            command.Add(option);
        }

        return command.Does(
            async (parsed, cancellationToken) =>
            {
                var diagnosis = await LookAsync(parsed, options, cancellationToken);
                if (parsed.GetValue(CommonOptions.Json))
                {
                    Console.Out.WriteLine(JsonSerializer.Serialize(diagnosis, ApiJson.Options));
                }
                else
                {
                    Tell(diagnosis);
                }

                return diagnosis.Findings.Any(Findings.IsBroken) ? 1 : 0;
            }
        );
    }

    private static async Task<Diagnosis> LookAsync(ParseResult parsed, StartOptions options, CancellationToken cancellationToken)
    {
        using var waiting = Waiting.For("Looking at the peer and whom it needs");
        var data = parsed.GetValue(CommonOptions.Data)!.FullName;
        return await AskAsync(data, cancellationToken)
            ?? await new StoppedPeerDiagnosis(data, () => options.Read(LastStart(parsed, options, data)), DirectoryFindings.FreeOf).LookAsync(
                cancellationToken
            );
    }

    /// <summary>What a running peer finds. One that runs on after an update may not know the question.</summary>
    /// <exception cref="CommandException">It does not answer.</exception>
    public static async Task<Diagnosis> AskAsync(ApiClient client, CancellationToken cancellationToken)
    {
        try
        {
            return (await client.CallAsync("node.diagnose", null, cancellationToken)).Deserialize<Diagnosis>(ApiJson.Options)!;
        }
        catch (CommandException e) when (e.Message.StartsWith("There is no method", StringComparison.Ordinal))
        {
            return Findings.Of(
                ["peer"],
                [
                    Findings.Warning(
                        "peer",
                        "The peer that runs is older than this program, and cannot say what is wrong with it.",
                        "Restart it with 'hyperspace stop' and 'hyperspace start --detach'."
                    ),
                ]
            );
        }
    }

    /// <summary>What the running peer finds; null when none answers as it should.</summary>
    private static async Task<Diagnosis?> AskAsync(string data, CancellationToken cancellationToken)
    {
        try
        {
            if (PeerLocation.Read(data) is not { } peer)
            {
                return null;
            }

            using var client = new ApiClient(peer.Url, peer.Token, LongestAnswer);
            return await AskAsync(client, cancellationToken);
        }
        catch (Exception e) when (e is CommandException or IOException or UnauthorizedAccessException or FormatException)
        {
            return null;
        }
    }

    /// <summary>The options that the peer was last started with, unless some are given now.</summary>
    private static ParseResult LastStart(ParseResult parsed, StartOptions options, string data) =>
        options.All.Any(option => parsed.GetResult(option) is { Implicit: false })
            ? parsed
            : parsed.RootCommandResult.Command.Parse([parsed.CommandResult.Command.Name, "--data", data, .. BackgroundPeer.LastOptions(data)]);

    private static void Tell(Diagnosis diagnosis)
    {
        foreach (var finding in diagnosis.Findings)
        {
            Console.Out.WriteLine($"{finding.Severity, -8} {finding.Part}: {Print.OnOneLine(finding.Problem)}");
            Console.Out.WriteLine($"{"", -8} {Print.OnOneLine(finding.Remedy)}");
        }

        var well = diagnosis.Checked.Except(diagnosis.Findings.Select(finding => finding.Part)).ToList();
        if (well.Count > 0)
        {
            Console.Out.WriteLine($"{"well", -8} {string.Join(", ", well)}");
        }
    }
}

using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace network</c> command, which shows or saves the network mode and works without a running peer.</summary>
internal static class NetworkCommand
{
    public static Command Create()
    {
        var argument = new Argument<string?>("MODE")
        {
            Description = "'public' to find and serve any peer, 'circles' to serve only your circles, or 'off' to use only the addresses that you supply.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        argument.CompletionSources.Add(SettingTypes.NetworkModes.Choices);
        return new Command("network", "Join or leave the public network. The mode applies from the next start. Without a mode, shows the current setting.")
        {
            argument,
        }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var data = parsed.GetValue(CommonOptions.Data)!.FullName;
                if (parsed.GetValue(argument) is { } selected)
                {
                    await ConfigCommand.ChangeAsync(data, PeerSettings.Network, selected, cancellationToken);
                }

                var value = (await ConfigCommand.ReadAsync(data, [PeerSettings.Network], cancellationToken))[0];
                var notice = new NetworkNotice(data).Describe(SettingTypes.NetworkModes.Parse(value));
                if (parsed.GetValue(CommonOptions.Json))
                {
                    Print.Fields(new JsonObject { ["mode"] = value.Text.ToLowerInvariant(), ["source"] = value.Source }, json: true);
                    return 0;
                }

                Console.Out.WriteLine($"The network mode for the next start is '{value.Text}' (source: {value.Source}).");
                Console.Out.WriteLine(string.Join(Environment.NewLine, notice));
                return 0;
            }
        );
    }
}

using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;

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
        argument.CompletionSources.Add("public", "circles", "off");
        return new Command("network", "Join or leave the public network. The mode applies from the next start. Without a mode, shows the current setting.")
        {
            argument,
        }.WithHandler(
            (parsed, _) =>
            {
                var consent = new NetworkConsent(parsed.GetValue(CommonOptions.Data)!.FullName);
                var overriding = Environment.GetEnvironmentVariable(NetworkConsent.Variable) is { Length: > 0 } text
                    ? (text, NetworkConsent.Variable)
                    : consent.ReadConfigured();
                var selected = parsed.GetValue(argument);
                if (selected is not null)
                {
                    Save(consent, selected, overriding);
                }

                var setting = overriding ?? consent.ReadDefault();
                var mode = NetworkConsent.Parse(setting);
                if (parsed.GetValue(CommonOptions.Json))
                {
                    Print.Fields(new JsonObject { ["mode"] = NetworkConsent.Format(mode), ["source"] = setting.Source }, json: true);
                    return Task.FromResult(0);
                }

                Console.Out.WriteLine(
                    selected is null
                        ? $"The network mode is '{NetworkConsent.Format(mode)}' (source: {setting.Source})."
                        : $"Saved the network mode '{NetworkConsent.Format(mode)}'. A running peer keeps its current mode until you restart it."
                );
                Console.Out.WriteLine(string.Join(Environment.NewLine, consent.Describe(mode)));
                return Task.FromResult(0);
            }
        );
    }

    private static void Save(NetworkConsent consent, string selected, (string Text, string Source)? overriding)
    {
        var mode = NetworkConsent.Parse((selected, "MODE"));
        if (overriding is { } other && NetworkConsent.Parse(other) != mode)
        {
            throw new CommandException($"{other.Source} sets the network mode to '{other.Text}' and takes precedence. Change or remove that setting.");
        }

        consent.Save(mode);
    }
}

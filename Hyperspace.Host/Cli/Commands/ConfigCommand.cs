using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace config</c> command, which validates the settings that a peer would start with and shows the source of each setting.</summary>
internal static class ConfigCommand
{
    public static Command Create()
    {
        var options = new StartOptions();
        var print = new Option<bool>("--print") { Description = "Print every setting with its value and source." };
        var command = new Command(
            "config",
            $"Validate the peer's settings. Reads {ConfigurationFile.Name}, the environment and the command line. Accepts the same options as 'start'."
        )
        {
            print,
        };
        foreach (var option in options.All)
        {
            option.Hidden = true;
            command.Add(option);
        }

        return command.WithHandler(
            (parsed, _) =>
            {
                options.Read(parsed);
                options.ReadLog(parsed);
                options.ReadPasswordFile(parsed);
                var settings = Settings.For(parsed);
                if (parsed.GetValue(print))
                {
                    PrintAll(settings.Used, parsed.GetValue(CommonOptions.Json));
                }
                else
                {
                    var file = new JsonObject
                    {
                        ["file"] = settings.File,
                        ["exists"] = File.Exists(settings.File),
                        ["valid"] = true,
                    };
                    Print.Fields(file, parsed.GetValue(CommonOptions.Json));
                }

                return Task.FromResult(0);
            }
        );
    }

    private static void PrintAll(IReadOnlyList<Setting> settings, bool json)
    {
        if (json)
        {
            var all = settings.Select(s =>
                (JsonNode?)
                    new JsonObject
                    {
                        ["name"] = s.Name,
                        ["value"] = s.Value,
                        ["source"] = s.Source,
                    }
            );
            Console.Out.WriteLine(new JsonArray([.. all]).ToJsonString(JsonText.Plain));
            return;
        }

        var (names, values) = (settings.Max(s => s.Name.Length), settings.Max(s => s.Value.Length));
        foreach (var setting in settings)
        {
            Console.Out.WriteLine($"{setting.Name.PadRight(names)}  {Print.EscapeLine(setting.Value).PadRight(values)}  {Print.EscapeLine(setting.Source)}");
        }
    }
}

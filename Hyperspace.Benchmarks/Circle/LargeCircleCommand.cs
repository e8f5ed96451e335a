using System.CommandLine;
using System.Globalization;
using Hyperspace.Tests.Network;

namespace Hyperspace.Benchmarks.Circle;

/// <summary>The <c>large-circle</c> command, which runs a <see cref="LargeCircle"/>.</summary>
internal static class LargeCircleCommand
{
    private const int MapsPerLink = 30;

    public static Command Create(Option<bool> json)
    {
        var members = new Option<int>("--members") { Description = "The number of members, from 6 to 127.", DefaultValueFactory = _ => 100 };
        members.Validators.Add(result =>
        {
            if (result.GetValueOrDefault<int>() is < 6 or > 127)
            {
                result.AddError("--members must be from 6 to 127.");
            }
        });
        var command = new Command("large-circle", "Run a circle of real peers in one process, and report one laptop's traffic and disk writes.") { members };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                // libsodium maps guarded pages for each key of each connection, and the runtime crashes when it runs out of mappings.
                const string MapLimit = "/proc/sys/vm/max_map_count";
                var neededMaps = MapsPerLink * parsed.GetValue(members) * parsed.GetValue(members);
                if (File.Exists(MapLimit) && int.Parse(await File.ReadAllTextAsync(MapLimit, cancellationToken), CultureInfo.InvariantCulture) < neededMaps)
                {
                    await Console.Error.WriteLineAsync($"This run needs more memory mappings. Run 'sysctl vm.max_map_count={neededMaps}' as root.");
                    return 2;
                }

                await using var network = await TestNetwork.OnVirtualTimeAsync();
                var report = await new LargeCircle(network, Console.Error).RunAsync(parsed.GetValue(members));
                await Console.Out.WriteLineAsync(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                return 0;
            }
        );
        return command;
    }
}

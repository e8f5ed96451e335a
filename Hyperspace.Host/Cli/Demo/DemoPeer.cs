using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Process;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>A whole peer in this process, on loopback. It ignores the user's variables, skills and project.</summary>
internal sealed record DemoPeer(string Name, PeerProcess Host, ApiClient Api) : IAsyncDisposable
{
    public static async Task<DemoPeer> StartAsync(
        string directory,
        string name,
        string bootstrap,
        CancellationToken cancellationToken,
        params (string Name, string Value)[] more
    )
    {
        (string Name, string Value)[] values = [("name", name), ("listen", "/ip4/127.0.0.1/tcp/0"), ("bootstrap", bootstrap), ("local-tools", "none")];
        var data = Path.Combine(directory, name);
        var settings = new Settings(data, values.Concat(more).ToDictionary(value => PeerSettings.Get(value.Name), value => value.Value), environment: _ =>
            null
        );
        var host = await PeerProcess.StartAsync(settings.Read().Options with { SkillFolders = SkillFolders.None }, 0, cancellationToken);
        return new DemoPeer(name, host, ApiClient.ForDataDirectory(data).InProject(directory));
    }

    public ValueTask DisposeAsync()
    {
        Api.Dispose();
        return Host.DisposeAsync();
    }
}

using Microsoft.Extensions.Hosting;

namespace Hyperspace.Host.Common;

/// <summary>Leaves Ctrl-C and SIGTERM to the command. The default lifetime would stop its host immediately.</summary>
internal sealed class NoOpHostLifetime : IHostLifetime
{
    public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}

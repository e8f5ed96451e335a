using Hyperspace.Client.Api;
using Hyperspace.Client.Serving;
using Hyperspace.Client.Transport;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Client.Hosting;

/// <summary>Serves a host's tools and workers, after its other services have started and until they stop, and reports their health.</summary>
internal sealed class HostedOffers(HyperspaceClient client, IEnumerable<OfferedService> services) : IHostedLifecycleService, IHealthCheck
{
    private static readonly TimeSpan PeerTimeout = TimeSpan.FromSeconds(5);

    private volatile OfferHandle[]? _offers;

    /// <summary>Waits briefly for the registrations, so that a rejected offer fails the start, and a test can call a tool at once.</summary>
    public async Task StartedAsync(CancellationToken cancellationToken)
    {
        _offers = [.. services.Select(client.BeginOffer)];
        var registered = Task.WhenAll(_offers.Select(RegisterAsync));
        await Task.WhenAny(registered, Task.Delay(PeerTimeout, ClientConnection.Clock, cancellationToken)).ConfigureAwait(false);
        await (registered.IsCompleted ? registered : Task.CompletedTask).ConfigureAwait(false);
    }

    // After the host's shutdown timeout, the remaining work is abandoned.
    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        using var timeout = cancellationToken.Register(client.AbortOffers);
        _offers = null;
        await client.DrainAsync().ConfigureAwait(false);
    }

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        var failed = context.Registration.FailureStatus;
        if (_offers is not { } offers)
        {
            return new(failed, "The host is starting or stopping.");
        }

        if (offers.FirstOrDefault(offer => !offer.IsConnected) is { } missing)
        {
            return new(
                failed,
                $"The offer '{missing.Name}' is not registered. {missing.Failure?.Message ?? "It is connecting to the peer."}",
                missing.Completion.Exception?.InnerException
            );
        }

        try
        {
            using var timeout = new CancellationTokenSource(PeerTimeout, ClientConnection.Clock);
            var health = await client.CallBrieflyAsync(new NodeHealth(), timeout.Token).ConfigureAwait(false);
            return new(health.Status is "ok" or "degraded" ? HealthStatus.Healthy : failed, $"The peer's status is '{health.Status}'.");
        }
        catch (HyperspaceException e) when (e.Code == "OPERATION_DENIED" && client.Connection.Route != PeerRoute.AkkaRemote)
        {
            return HealthCheckResult.Healthy("The peer accepts the token, whose scope does not include the peer's status.");
        }
        catch (Exception e) when (e is HyperspaceException or OperationCanceledException)
        {
            return new(failed, e is HyperspaceException ? e.Message : $"The peer did not respond within {PeerTimeout.TotalSeconds} s.");
        }
    }

    private async Task RegisterAsync(OfferHandle offer)
    {
        try
        {
            await offer.Registration.ConfigureAwait(false);
        }
        catch (HyperspaceException e)
        {
            client.Log.OfferEnded(offer.Name, e.Message);
            throw;
        }
    }
}

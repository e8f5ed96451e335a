using Hyperspace.Host.Api.JsonRpc;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>dashboard.link</c> API method.</summary>
internal static class DashboardMethods
{
    public static IEnumerable<ApiMethod> All(IServiceProvider services)
    {
        var (access, server) = (services.GetRequiredService<DashboardAuthenticator>(), services.GetRequiredService<IServer>());
        return
        [
            ApiMethod.Create(
                (Dto.DashboardLink _, CancellationToken _) =>
                {
                    var (code, expiresAt) = access.CreateCode();
                    var address = server.Features.GetRequiredFeature<IServerAddressesFeature>().Addresses.First();
                    return Task.FromResult(new Dto.DashboardAddress($"{address}/#code={code}", expiresAt));
                }
            ),
        ];
    }
}

using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>Compares a 4 MB result with the same response over HTTPS. Both use an established connection that has carried only small responses.</summary>
internal sealed class LargePart : IDistancePart
{
    private static readonly DistanceRow Https = new("HTTPS, 4 MB");
    private static readonly DistanceRow HttpsRepeated = new("HTTPS, 4 MB repeated");
    private static readonly DistanceRow Large = new("4 MB result") { NoSlowerThan = Https };
    private static readonly DistanceRow Repeated = new("4 MB result repeated immediately") { NoSlowerThan = HttpsRepeated };

    public string Name => "large";

    public IReadOnlyList<DistanceRow> Rows => [Large, Https, Repeated, HttpsRepeated];

    public async Task RunAsync(Trial trial)
    {
        var seller = await trial.StartPeerAsync("seller", 0);
        var caller = await trial.StartPeerAsync("caller", 1);
        await caller.WaitForToolAsync(seller[CatalogToolKind.Large]);

        // Local calls compile the code for large results without growing the connection's windows.
        await seller.InvokeAsync(seller[CatalogToolKind.Large]);
        await caller.InvokeAsync(caller[CatalogToolKind.Large]);
        await caller.InvokeAsync(seller[CatalogToolKind.Paid]);

        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var now = TimeProvider.System.GetUtcNow();
        using var certificate = new CertificateRequest("CN=seller", key, HashAlgorithmName.SHA256).CreateSelfSigned(now.AddDays(-1), now.AddDays(1));
        await using var server = await ToolServer.StartAsync(seller.Host, certificate, trial.CancellationToken);
        var handler = caller.Host.CreateHttpHandler();
        handler.SslOptions.RemoteCertificateValidationCallback = (_, presented, _, _) => certificate.Equals(presented);
        using var https = new HttpClient(handler) { BaseAddress = server.Url };
        await GetAsync(CatalogToolKind.Free);

        await trial.BeginMeasuringAsync();
        await trial.PauseAsync();
        await trial.TimeOnceAsync(Large, () => caller.InvokeAsync(seller[CatalogToolKind.Large]));
        await trial.TimeOnceAsync(Repeated, () => caller.InvokeAsync(seller[CatalogToolKind.Large]));
        await trial.PauseAsync();
        await trial.TimeOnceAsync(Https, () => GetAsync(CatalogToolKind.Large));
        await trial.TimeOnceAsync(HttpsRepeated, () => GetAsync(CatalogToolKind.Large));

        Task GetAsync(CatalogToolKind kind) => https.GetByteArrayAsync(new Uri(kind.ToString(), UriKind.Relative), trial.CancellationToken);
    }
}

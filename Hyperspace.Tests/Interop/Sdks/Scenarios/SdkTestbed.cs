using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Client.Remoting;
using Hyperspace.Client.Testing;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Interop.Sdks.Scenarios;

/// <summary>A peer process, and each SDK on each of its transports. All connections pass a relay, which a test can reset.</summary>
public sealed class SdkTestbed : IAsyncLifetime
{
    /// <summary>The number of drivers whose connections are not encrypted.</summary>
    internal const int LocalDrivers = 3;

    private readonly List<Socket> _listeners = [];
    private readonly ConcurrentDictionary<Socket, bool> _connections = new();
    private readonly ConcurrentBag<Process> _scripts = [];
    private volatile RelayFault? _fault;

    internal static string Program => Path.ChangeExtension(typeof(PeerProcess).Assembly.Location, OperatingSystem.IsWindows() ? ".exe" : null);

    internal TypeScriptSdk Package { get; } = new();

    internal TestPeer Peer { get; private set; } = null!;

    internal string PeerId { get; private set; } = "";

    internal List<ISdkDriver> Drivers { get; } = [];

    private string Certificate => Path.Combine(Package.Folder, "peer.pem");

    public async Task InitializeAsync()
    {
        if (await NpmFolder.InstallAsync(TypeScriptSdk.Source) is not null)
        {
            await Package.InitializeAsync();
            return;
        }

        WriteCertificate();
        IPEndPoint https = new(IPAddress.Loopback, PaidPair.FreePort()),
            akka = new(IPAddress.Loopback, PaidPair.FreePort()),
            any = new(IPAddress.Loopback, 0);
        var (url, contact) = ($"https://{Relay(any, https)}", $"{Relay(any, akka)}");
        string[] options =
        [
            "--embedder",
            "none",
            "--remote-listen",
            $"{https}",
            "--tls-certificate",
            Certificate,
            "--akka-listen",
            $"{akka}",
            "--akka-public",
            contact,
        ];
        var starting = TestPeer.StartAsync(options, Program);
        await Package.InitializeAsync();
        Peer = await starting;
        var info = await Peer.Client.CallAsync(new NodeInfo());
        PeerId = info.PeerId;

        var data = Directory.CreateDirectory(Path.Combine(Package.Folder, "data")).FullName;
        Relay(
            new UnixDomainSocketEndPoint(LocalConnection.GetSocketPath(data)),
            new UnixDomainSocketEndPoint(LocalConnection.GetSocketPath(Peer.DataDirectory))
        );
        foreach (var file in (string[])[PeerLocation.UrlFileName, PeerLocation.TokenFileName])
        {
            File.CreateSymbolicLink(Path.Combine(data, file), Path.Combine(Peer.DataDirectory, file));
        }

        foreach (var script in (string[])["driver.mjs", "interrupted.mjs"])
        {
            File.Copy(Repository.PathOf($"Hyperspace.Tests/Interop/Sdks/Scenarios/{script}"), Path.Combine(Package.Folder, script));
        }

        // On a busy machine, a restart can outlast the default connect timeout.
        Drivers.AddRange(StartLocalDrivers(data, HangGuard.Never));
        Drivers.Add(
            new CSharpDriver(
                "csharp-akka",
                new HyperspaceClientOptions { ConnectTimeout = HangGuard.Never }.UseAkkaRemote(
                    [contact],
                    $"{await CreateTokenAsync("csharp-akka")}.{info.Akka!.Fingerprint}"
                )
            )
        );
        foreach (var name in (string[])["typescript-https", "python-https"])
        {
            Drivers.Add(Start(name, HangGuard.Never, ("HYPERSPACE_URL", url), ("HYPERSPACE_TOKEN", await CreateTokenAsync(name))));
        }
    }

    public async Task DisposeAsync()
    {
        Drivers.ForEach(driver => driver.Dispose());
        foreach (var script in _scripts)
        {
            script.Kill();
            script.Dispose();
        }

        _listeners.ForEach(listener => listener.Dispose());
        ResetConnections();
        await (Peer?.DisposeAsync() ?? ValueTask.CompletedTask);
        await Package.DisposeAsync();
    }

    internal List<ISdkDriver> StartLocalDrivers(string data, TimeSpan? connectTimeout = null) =>
        [
            new CSharpDriver("csharp", new() { DataDirectory = data, ConnectTimeout = connectTimeout }),
            Start("typescript", connectTimeout, ("HYPERSPACE_DATA", data)),
            Start("python", connectTimeout, ("HYPERSPACE_DATA", data)),
        ];

    /// <summary>Starts interrupted.mjs or its version in another language.</summary>
    internal Process StartInterruptedScript(string script, string mode, string taskType)
    {
        // A test run in the background ignores SIGINT, and its children would inherit that.
        const string RestoreSignal = "import os, signal, sys; signal.signal(signal.SIGINT, signal.SIG_DFL); os.execvp(sys.argv[1], sys.argv[1:])";
        string[] command = script switch
        {
            "csharp" => ["dotnet", typeof(InterruptedScript).Assembly.Location],
            "typescript" => ["node", Path.Combine(Package.Folder, "interrupted.mjs")],
            _ => ["python3", "-B", Repository.PathOf("Hyperspace.Tests/Interop/Sdks/Scenarios/interrupted.py")],
        };
        var start = new ProcessStartInfo("python3", ["-c", RestoreSignal, .. command, mode, taskType, script]);
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        (start.Environment["HYPERSPACE_DATA"], start.Environment["PYTHONPATH"]) = (Path.Combine(Package.Folder, "data"), Repository.PathOf("sdk/python"));
        var process = Process.Start(start)!;
        _scripts.Add(process);
        return process;
    }

    /// <summary>Delays all traffic, until the result is disposed.</summary>
    internal RelayFault HoldRequests() => _fault = new HeldRequests();

    internal void ResetConnections() => _connections.Keys.ToList().ForEach(connection => connection.Dispose());

    /// <summary>Delays the tasks that the peer sends to the local drivers, until the result is disposed.</summary>
    internal RelayFault HoldDeliveries() => _fault = new HeldDeliveries();

    /// <summary>Ends a connection once in each direction, when it has carried a number of further bytes.</summary>
    internal RelayFault CutTransfers(int afterBytes) => _fault = new CutTransfers(afterBytes);

    private async Task<string> CreateTokenAsync(string name) =>
        (await Peer.Client.CallAsync(new TokenCreate(name, "provider", TaskTypes: [name], Remote: true))).Secret;

    private ProcessDriver Start(string name, TimeSpan? connectTimeout, params List<(string Name, string Value)> variables)
    {
        ProcessStartInfo start = name.StartsWith("python", StringComparison.Ordinal)
            ? new("python3", ["-B", Repository.PathOf("Hyperspace.Tests/Interop/Sdks/Scenarios/driver.py")])
            : new("node", [Path.Combine(Package.Folder, "driver.mjs")]);
        variables.AddRange(("PYTHONPATH", Repository.PathOf("sdk/python")), ("SSL_CERT_FILE", Certificate), ("NODE_EXTRA_CA_CERTS", Certificate));
        variables.Add(("CONNECT_TIMEOUT", $"{connectTimeout?.TotalSeconds ?? 0}"));
        variables.ForEach(variable => start.Environment[variable.Name] = variable.Value);
        return new(name, start);
    }

    private void WriteCertificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=peer", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(200));
        File.WriteAllLines(Certificate, [certificate.ExportCertificatePem(), key.ExportPkcs8PrivateKeyPem()]);
    }

    private EndPoint Relay(EndPoint front, EndPoint back)
    {
        var listener = new Socket(front.AddressFamily, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(front);
        listener.Listen();
        _listeners.Add(listener);
        _ = Task.Run(async () =>
        {
            while (await EndsWellAsync(async () => _ = ForwardAsync(await listener.AcceptAsync(), back))) { }
        });
        return listener.LocalEndPoint!;
    }

    private async Task ForwardAsync(Socket client, EndPoint back)
    {
        using var outer = new NetworkStream(client, ownsSocket: true);
        using var server = new Socket(back.AddressFamily, SocketType.Stream, ProtocolType.Unspecified);
        _connections.TryAdd(client, true);
        if (await EndsWellAsync(() => server.ConnectAsync(back)))
        {
            using var inner = new NetworkStream(server);
            await Task.WhenAny(EndsWellAsync(() => CopyAsync(outer, inner, isUpload: true)), EndsWellAsync(() => CopyAsync(inner, outer, isUpload: false)));
        }

        _connections.TryRemove(client, out _);
    }

    private async Task CopyAsync(Stream source, Stream target, bool isUpload)
    {
        var buffer = new byte[80_000];
        while (await source.ReadAsync(buffer) is > 0 and var length && await (_fault?.PassAsync(buffer.AsMemory(0, length), isUpload) ?? Task.FromResult(true)))
        {
            await target.WriteAsync(buffer.AsMemory(0, length));
        }
    }

    private static async Task<bool> EndsWellAsync(Func<Task> transfer) => await Record.ExceptionAsync(transfer) is null;
}

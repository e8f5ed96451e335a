using System.Net;

namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>Options for serving the middleware of agents on other machines.</summary>
/// <param name="Listen">The address to listen on.</param>
public sealed record RemoteListenerOptions(IPEndPoint Listen)
{
    /// <summary>The PEM file with the certificate and then its issuers, or null to serve plain HTTP.</summary>
    public string? CertificateFile { get; init; }

    /// <summary>The PEM file with the private key, or null if <see cref="CertificateFile"/> contains it.</summary>
    public string? KeyFile { get; init; }

    /// <summary>Whether the operator has stated that a proxy ends TLS. Plain HTTP requires it.</summary>
    public bool IsBehindProxy { get; init; }
}

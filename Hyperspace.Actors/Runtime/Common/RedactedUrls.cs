namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Formats URLs for logs and errors. <see cref="Uri.GetLeftPart"/> is unsuitable because it keeps <c>user:password@</c>.</summary>
internal static class RedactedUrls
{
    /// <summary>Returns the scheme, host and port.</summary>
    public static string GetOrigin(this Uri url) => url.GetComponents(UriComponents.SchemeAndServer, UriFormat.UriEscaped);

    /// <summary>Returns the scheme, host, port and path.</summary>
    public static string GetOriginAndPath(this Uri url) => url.GetOrigin() + url.AbsolutePath;
}

using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Tools.Builtin.Review;

/// <summary>Builds the URLs for reading a pull request from the site that hosts its repository, such as GitHub.</summary>
/// <param name="Repository">The repository's web URL.</param>
/// <param name="Number">The pull request number.</param>
internal sealed record PullRequest(Uri Repository, int Number)
{
    /// <summary>The URL of the diff. Hosts other than GitHub and GitLab are assumed to run Gitea or Forgejo.</summary>
    public Uri DiffUrl =>
        this switch
        {
            { IsGitHub: true } => BuildUrl($"/pull/{Number}.diff"),
            { IsGitLab: true } => BuildUrl($"/-/merge_requests/{Number}.diff"),
            _ => BuildUrl($"/pulls/{Number}.diff"),
        };

    private bool IsGitHub => Repository.Host.Contains("github", StringComparison.OrdinalIgnoreCase);

    private bool IsGitLab => Repository.Host.Contains("gitlab", StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Creates a reference to an existing pull request from a repository URL. The URL's scheme is optional. Returns null if the URL is not a repository URL.
    /// </summary>
    public static PullRequest? Create(string repository, int number)
    {
        var address = repository.Contains("://", StringComparison.Ordinal) ? repository : $"https://{repository}";
        return
            Uri.TryCreate(address, UriKind.Absolute, out var url)
            && url.Scheme is "http" or "https"
            && url.AbsolutePath.Trim('/').Contains('/', StringComparison.Ordinal)
            ? new PullRequest(new Uri(TrimGitSuffix(url.GetOriginAndPath().TrimEnd('/'))), number)
            : null;
    }

    /// <summary>
    /// Returns the URL of a file's raw content at the pull request's latest commit. Returns null if the hosting site has no known URL format for raw files.
    /// </summary>
    public Uri? GetFileUrl(string path)
    {
        var escaped = string.Join('/', path.Split('/').Select(Uri.EscapeDataString));
        if (IsGitHub)
        {
            return BuildUrl($"/raw/refs/pull/{Number}/head/{escaped}");
        }

        if (IsGitLab)
        {
            return BuildUrl($"/-/raw/refs/merge-requests/{Number}/head/{escaped}");
        }

        return null;
    }

    private static string TrimGitSuffix(string url) => url.EndsWith(".git", StringComparison.Ordinal) ? url[..^".git".Length] : url;

    private Uri BuildUrl(string path) => new(Repository + path);
}

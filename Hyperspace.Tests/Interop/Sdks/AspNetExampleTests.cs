namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>Builds examples/aspnet as a user does, from NuGet packages, and runs its own test. Also builds the first sample of docs/guides/dotnet.md.</summary>
[Nightly]
public sealed class AspNetExampleTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("hyperspace-aspnet-");

    public void Dispose() => _folder.Delete(recursive: true);

    [ThoroughFact]
    [Partner("NuGet and ASP.NET Core")]
    public async Task Example_passes_its_test_with_the_packed_packages()
    {
        // Packing this build's assemblies takes seconds. The version and the temporary package folder keep NuGet's cache from serving an earlier build.
        const string Version = "0.0.0-test";
        var configuration = new DirectoryInfo(AppContext.BaseDirectory).Parent!.Name;
        foreach (var project in (string[])["Hyperspace.Client", "Hyperspace.Client/Remoting"])
        {
            await RunAsync("pack", project, "--no-build", "-c", configuration, "-o", $"{_folder}/feed", $"-p:PackageVersion={Version}");
        }

        var cache = Environment.GetEnvironmentVariable("NUGET_PACKAGES") ?? Path.Combine(Client.PeerLocation.HomeDirectory, ".nuget", "packages");
        string[] options =
        [
            $"-p:ArtifactsPath={_folder}/out",
            $"-p:HyperspaceVersion={Version}",
            $"-p:RestoreAdditionalProjectSources={_folder}/feed",
            $"-p:RestorePackagesPath={_folder}/packages",
            $"-p:RestoreFallbackFolders={cache}",
            "-p:NuGetAudit=false",
            "-p:RunAnalyzers=false",
            "-p:TreatWarningsAsErrors=true",
        ];
        var output = await RunAsync(["test", "examples/aspnet/Tests", .. options]);
        Assert.Matches(@"Passed: +1,", output);
        await RunAsync(["build", await WriteGuideProjectAsync(), .. options]);
    }

    private async Task<string> WriteGuideProjectAsync()
    {
        var project = _folder.CreateSubdirectory("guide").FullName;
        var guide = await File.ReadAllTextAsync($"{Repository.Root}/docs/guides/dotnet.md");
        await File.WriteAllTextAsync($"{project}/Program.cs", guide.Split("```csharp")[1].Split("```")[0]);
        File.Copy($"{Repository.Root}/examples/aspnet/Directory.Build.props", $"{project}/Directory.Build.props");
        File.Copy(Directory.GetFiles($"{Repository.Root}/examples/aspnet/Service", "*.csproj").Single(), $"{project}/Guide.csproj");
        return project;
    }

    // A build server would keep the output's pipe open.
    private static async Task<string> RunAsync(params string[] arguments) =>
        TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(Repository.Root, null, "dotnet", [.. arguments, "--disable-build-servers"]));
}

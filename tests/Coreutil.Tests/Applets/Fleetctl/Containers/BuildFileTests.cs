using System.Text.Json;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleetctl.Import;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Shipping;
using Coreutil.Tests.Fleet.Images;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Applets.Fleetctl.Containers;

// docs/reference/builds.md. P stands for the project's directory.
public sealed class BuildFileTests : IDisposable
{
    private const string Head = "[Build]\nImageTag=localhost/web\n";

    private readonly string _project = Directory.CreateTempSubdirectory("build").FullName;
    private readonly Screen _screen = new();

    public BuildFileTests()
    {
        Directory.CreateDirectory($"{_project}/units");
        File.WriteAllText($"{_project}/Dockerfile", "");
    }

    public void Dispose() => Directory.Delete(_project, recursive: true);

    [Theory]
    [InlineData("SetWorkingDirectory=..", "P")]
    [InlineData("File=../Dockerfile", "P")]
    [InlineData("File=Dockerfile\r\nSetWorkingDirectory = ..\r", "P")]
    [InlineData("File=../Dockerfile\nSetWorkingDirectory=unit\nPull=newer", "--pull|P/units")]
    [InlineData("File=../Dockerfile\nBuildArg=OLD=1\nBuildArg=\nBuildArg=\"A=5%% b\" C", "--build-arg=A=5% b|--build-arg=C|P")]
    public async Task The_keys_become_the_arguments_of_the_engine(string lines, string end) =>
        Assert.Equal($"--tag=localhost/web|--file=P/Dockerfile|{end}", ArgumentsOf(await LoadAsync($"\uFEFF{Head}{lines}")));

    [Theory]
    [InlineData("Arch=arm64", "web.build:3: Arch= is not among")]
    [InlineData("BuildArg=A=%i", "web.build:3: BuildArg= has a specifier")]
    [InlineData("Pull=true", "is not always")]
    [InlineData("[Buidl]\nTarget=a", "belongs into [Build]")]
    [InlineData("ImageTag=", "needs a valid ImageTag=")]
    [InlineData("", "needs SetWorkingDirectory=")]
    [InlineData("SetWorkingDirectory=unit", "units has no Dockerfile")]
    public async Task A_mistake_is_named(string lines, string reason) =>
        (await Assert.ThrowsAsync<FleetApiException>(() => LoadAsync(Head + lines))).Message.Says(reason);

    [Fact]
    public async Task A_unit_that_names_the_tag_gets_the_build_too()
    {
        await File.WriteAllTextAsync($"{_project}/units/migrate.container", "[Container]\nImage=localhost/web:latest");

        Assert.NotNull(await LoadAsync($"{Head}File=../Dockerfile"));
    }

    [Theory]
    [InlineData("COPY . .", "", "**/.env **/.git")]
    [InlineData("copy --chown=1 [\"./\", \"/app\"]", ".git\r\n", "**/.env")]
    [InlineData("RUN --mount=target=/src make", "*\n!src", "")]
    [InlineData("COPY . .", "**/.env\n**/.git", "")]
    [InlineData("COPY . .", ".git\n!.env", "")]
    [InlineData("COPY src /src\nCOPY --from=first . .", "", "")]
    [InlineData("COPY src \\\n  .env /app/", "", "**/.env")]
    public async Task A_build_is_refused_if_private_files_can_reach_its_image(string instructions, string ignored, string lines)
    {
        Directory.CreateDirectory($"{_project}/.git");
        await File.WriteAllTextAsync($"{_project}/.env", "");
        await File.WriteAllTextAsync($"{_project}/.env.example", "");
        await File.WriteAllTextAsync($"{_project}/Dockerfile", $"FROM base\n{instructions}\n");
        await File.WriteAllTextAsync($"{_project}/.dockerignore", ignored);

        string refusal = await CheckAsync("File=../Dockerfile");

        Assert.Equal(lines, string.Join(' ', refusal.Split('\n').Where(line => line.StartsWith("**/", StringComparison.Ordinal))));
    }

    [Theory]
    [InlineData("id_ed25519", "**/id_ed25519")]
    [InlineData("tls/site.pem", "!tls/site.pem")]
    [InlineData("tls/site[1].key", @"!tls/site\[1].key")]
    public async Task A_line_of_the_refusal_ends_it_for_a_private_key(string key, string line)
    {
        Directory.CreateDirectory($"{_project}/tls");
        await File.WriteAllTextAsync($"{_project}/{key}", Shipping.PrivateUploadTests.Key);
        await File.WriteAllTextAsync($"{_project}/tls/ca.pem", "-----BEGIN CERTIFICATE-----\n");
        await File.WriteAllTextAsync($"{_project}/Dockerfile", "FROM base\nCOPY . /www\n");

        (await CheckAsync("File=../Dockerfile")).Says(line);

        await File.WriteAllTextAsync($"{_project}/.dockerignore", line);
        Assert.Empty(await CheckAsync("File=../Dockerfile"));
    }

    [Theory]
    [InlineData("SHA=${GIT_SHA}", "stays text")]
    [InlineData("SHA=$GIT_SHA", "stays text")]
    [InlineData("PRICE=$$five", "^$")]
    [InlineData("UNSET", "would be built without UNSET")]
    [InlineData("EMPTY", "^$")]
    public async Task A_build_is_refused_if_an_argument_would_lack_its_value(string argument, string refusal) =>
        Assert.Matches(refusal, await CheckAsync($"File=../Dockerfile\nBuildArg={argument}"));

    [Theory]
    [InlineData("**/fleet-secrets", true)]
    [InlineData("units/\r\n", true)]
    [InlineData("*\n!src", true)]
    [InlineData("fleet-secrets", false)]
    [InlineData("# **/fleet-secrets", false)]
    [InlineData("**/fleet-secrets\n!units", false)]
    public async Task No_build_gets_the_secrets_of_an_import(string ignored, bool builds)
    {
        await File.WriteAllTextAsync($"{Directory.CreateDirectory($"{_project}/units/fleet-secrets")}/db.env", "");
        await File.WriteAllTextAsync($"{_project}/.dockerignore", ignored);
        var file = await LoadAsync($"{Head}File=../Dockerfile");
        var stopped = new EngineClient(ContainerEngine.Podman, ["false"]);
        var failing = new EngineClient(ContainerEngine.Docker, ["sh", "-c", "echo $0 $1; [ $0 != build ]"]);

        await Assert.ThrowsAnyAsync<IOException>(async () =>
        {
            var build = await ImageBuild.CheckAsync(file, [stopped, failing], cluster: null, _screen.Context, default);
            await build.RunAsync(ImageName.Parse("web")!, "arm64", default);
        });

        Assert.Equal(builds, _screen.Error.Contains("build --platform=linux/arm64", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("built", true)]
    [InlineData("later", false)]
    public async Task An_overtaken_build_gives_up_its_tag_unless_another_image_has_it(string tagged, bool isRemoved)
    {
        using var engine = new FakeEngine();
        const string Build = """[ "$1" != build ] || echo "${3#--tag=} built" >>tags""";
        await File.WriteAllTextAsync($"{engine.Root}/answers", Build);
        var file = await LoadAsync($"{Head}File=../Dockerfile");
        var build = await ImageBuild.CheckAsync(file, [engine.Client], cluster: null, _screen.Context, default);

        // This engine exports nothing.
        await Assert.ThrowsAnyAsync<IOException>(() => build.RunAsync(ImageName.Parse("web")!, "arm64", default));
        await File.AppendAllTextAsync($"{engine.Root}/tags", $"localhost/web {tagged}\n");
        await build.UntagAsync(default);

        Assert.Equal(isRemoved, (await File.ReadAllLinesAsync($"{engine.Root}/calls")).Contains("rmi --no-prune localhost/web"));
    }

    [Fact]
    public async Task An_import_keeps_the_arguments_of_Compose_but_no_password_and_passes_verify()
    {
        using var json = JsonDocument.Parse($$"""
            { "name": "shop", "secrets": { "npm": { "file": "{{_project}}/.npmrc" } }, "services": { "web": {
              "environment": { "DB_PASSWORD": "hunter2hunter2" }, "read_only": true,
              "build": { "context": "{{_project}}", "dockerfile": "Dockerfile", "target": "last", "network": "host",
                "args": { "TEXT": "5% $$x @A@", "NPM_TOKEN": "abc" }, "secrets": [{ "source": "npm" }] } } } }
            """);
        var plan = ComposeProject.Translate(new(json.RootElement), _project, $"{_project}/units", new Dictionary<string, string>(), true);
        ImportFiles.Write(plan);

        Assert.Empty(plan.Refusals);
        Assert.Equal(
            "--tag=localhost/shop-web|--file=P/Dockerfile|--target=last|--build-arg=TEXT=5% $x @A@|--build-arg=NPM_TOKEN|"
            + "--secret=id=npm,src=../.npmrc|--network=host|P",
            ArgumentsOf(Load()));
        Assert.Equal(new(0, "", ""), await ProgramRun.OfAsync($"unitctl verify --strict {_project}/units"));
        string files = $"{_project}/units/web.build {_project}/units/web.container";
        Assert.Equal(new(0, "", ""), await ProgramRun.OfAsync($"unitctl verify {files}"));
        Assert.Equal(new(0, "", ""), await ProgramRun.OfAsync($"unitctl verify --app shop {files}"));
        (await ProgramRun.OfAsync($"unitctl verify {_project}/units/web.build")).Error.Says("is no unit: name the .container file");
    }

    /// <summary>Returns the refusal, or nothing.</summary>
    private async Task<string> CheckAsync(string settings)
    {
        var file = await LoadAsync(Head + settings);
        var context = _screen.Context with { Environment = _screen.Context.Environment.SetItem("EMPTY", "") };
        try
        {
            await ImageBuild.CheckAsync(file, [new(ContainerEngine.Docker, ["true"])], cluster: null, context, default);
            return "";
        }
        catch (FleetApiException refused)
        {
            return $"{refused.Message}\n{refused.Advice}";
        }
    }

    private string ArgumentsOf(BuildFile file) =>
        string.Join('|', file.FlagsFor(ContainerEngine.Docker).Append(file.Context)).Replace(_project, "P", StringComparison.Ordinal);

    private async Task<BuildFile> LoadAsync(string text)
    {
        await File.WriteAllTextAsync($"{_project}/units/web.container", "[Container]\nImage=web.build");
        await File.WriteAllTextAsync($"{_project}/units/web.build", text);
        return Load();
    }

    private BuildFile Load()
    {
        var units = new UnitLoader(_screen.Context.Error, new("shop", [], []), "shop") { IsStrict = true }.LoadAll([$"{_project}/units"]);
        Assert.Empty(units[0].Harms);
        return units[0].Build!;
    }
}

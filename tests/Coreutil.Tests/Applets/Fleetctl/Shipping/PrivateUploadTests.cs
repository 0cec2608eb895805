using Coreutil.Fleet.Fetching;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Shipping;
using Coreutil.Tests.Fleet.Simulation.Applications;
using ScriptedFleet = Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Applets.Fleetctl.Shipping;

// docs/reference/fetch.md, "Private files".
public sealed class PrivateUploadTests : IDisposable
{
    internal const string Key = $"{Heading}\n{Digits}\n";

    private const string Heading = "-----BEGIN OPENSSH PRIVATE KEY-----";
    private const string Digits = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
    private const string Service = "[Service]\nExecStart=/bin/true\n[X-Fleet]\n";
    private const string Container = "[Container]\nImage=a\n";

    private readonly string _root = Directory.CreateTempSubdirectory("private").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData(".npmrc", "", true)]
    [InlineData("keys/id_rsa", Key, false)]
    [InlineData("!odd [1].key", Key, false)]
    [InlineData("github_deploy", $"{Heading}\r\n{Digits}\r\n", false)]
    [InlineData("account.json", $"{{\"private_key\": \"{Heading}\\n{Digits}\"}}", false)]
    [InlineData("#token ", "", true)]
    public void Each_line_of_the_refusal_ends_it_for_a_file_in_a_directory(string name, string text, bool isOwnerOnly)
    {
        Write("app/web", "");
        Write($"app/{name}", text, isOwnerOnly);

        string[] advice = Assert.Single(Find("a.service", $"{Service}Fetch=./app")).Advice!.Split('\n');

        foreach (string line in (string[])[advice[1], advice[2].Split("as in ")[1]])
        {
            Write("app/.fleetignore", $"{line}\n");
            Assert.Empty(Find("a.service", $"{Service}Fetch=./app"));
        }
    }

    [Fact]
    public void A_private_directory_stands_for_the_modes_in_it_but_not_for_a_key()
    {
        Write("app/lib/a.js", "", isOwnerOnly: true);
        File.SetUnixFileMode($"{_root}/app/lib", Disk.Private | UnixFileMode.UserExecute);

        Assert.EndsWith("of ./app: lib/", Assert.Single(Find("a.service", $"{Service}Fetch=./app")).Text, StringComparison.Ordinal);
        Write("app/.fleetignore", "!/lib/\n");
        Assert.Empty(Find("a.service", $"{Service}Fetch=./app"));
        Write("app/lib/key", Key);
        Assert.Single(Find("a.service", $"{Service}Fetch=./app")).Text.Says("lib/key");
    }

    [Theory]
    [InlineData("a.container", $"{Container}EnvironmentFile=./.env", ".env", "", false)]
    [InlineData("a.container", $"{Container}EnvironmentFile=conf/settings", "conf/settings", "", false)]
    [InlineData("a.container", $"{Container}Volume=./site.pem:/site.pem:ro", "site.pem", Key, false)]
    [InlineData("a.service", $"{Service}Fetch=./prod.env", "prod.env", "", false)]
    [InlineData("a.service", $"{Service}Fetch=./token", "token", "", true)]
    public void The_line_of_the_refusal_ends_it_for_a_single_file(string unit, string text, string name, string content, bool isOwnerOnly)
    {
        Write(name, content, isOwnerOnly);

        string[] words = Assert.Single(Find(unit, text)).Advice!.Split(' ');

        File.WriteAllText(words[^4], words[^1]);
        Assert.Empty(Find(unit, text));
    }

    [Theory]
    [InlineData("!conf/.env", 0)]
    [InlineData("conf/.env", 1)]
    [InlineData("!.env\n.env", 1)]
    [InlineData("!other", 1)]
    public void Only_an_exception_confirms_a_single_file(string rules, int harms)
    {
        Write("conf/.env", "");
        Write(".fleetignore", rules);

        Assert.Equal(harms, Find("a.service", $"{Service}Fetch=./conf/.env").Length);
    }

    [Fact]
    public void Files_that_only_resemble_secrets_are_shipped()
    {
        Write("app/ca.pem", "-----BEGIN CERTIFICATE-----\n");
        Write("app/node_modules/tls/test.key", Key);
        Write("app/parser.js", $"const heading = '{Heading}';\n");
        Write(".env.example", "");
        Write("conf", "");

        Assert.Empty(Find("a.container", $"{Container}Volume=./app:/a:ro\nVolume=./.env.example:/b:ro\nVolume=./conf:/c:ro"));
    }

    [Theory]
    [InlineData("deploy")]
    [InlineData("start")]
    [InlineData("run")]
    public void No_command_uploads_a_private_key(string command)
    {
        using var fleet = new ScriptedFleet();
        Write("app/id_rsa", Key);
        Write("a.service", $"{Service}Fetch=./app\n");

        fleet.Expect(1, $"{command} {_root}/a.service").Says("as in !/id_rsa");

        Assert.Empty(fleet.Registry.Jobs);
    }

    private Harm[] Find(string unit, string text)
    {
        Write(unit, $"{text}\n");
        var context = new Screen().Context;
        using var paths = new PackedPaths(context);
        return paths.Judge(new UnitLoader(context.Error).LoadAll([$"{_root}/{unit}"])[0], TestContext.Current.CancellationToken).Harms;
    }

    private void Write(string name, string text, bool isOwnerOnly = false)
    {
        string path = Path.Join(_root, name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
        File.SetUnixFileMode(path, isOwnerOnly ? Disk.Private : Disk.Public);
    }
}

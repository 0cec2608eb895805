using System.Text;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using ScriptedFleet = Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Applets.Unitctl;

// unitctl(1), verify.
public sealed class VerifyDeploymentTests : IDisposable
{
    private const string Routed = "Port=auto\nRoute=http://a.test";

    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("a@", "Instances=two", 1, "Instances=two is not a number")]
    [InlineData("a", "Instances=@N@", 1, "a.service:6: Instances= has no effect on a unit that is no template")]
    [InlineData("a", "Memory=@SIZE@", 1, "a.service:6: @SIZE@ is not set")]
    [InlineData("a", "Fetch=./missing", 1, "cannot ship ./missing")]
    [InlineData("a", Routed, 1, "a.test")]
    [InlineData("shop-b", "", 1, "shop-b.service is given twice")]
    [InlineData("a@", "", 0, "has no instance, so nothing runs")]
    [InlineData("a", "[Service]\nType=oneshot", 1, "a.service has Type=oneshot")]
    [InlineData("a", "Bakup=vault", 1, "did you mean Backup=?")]
    public async Task A_directory_gets_the_answer_of_a_deployment(string unit, string settings, int code, string words)
    {
        string arguments = $"--app shop --set N=2 {_fleet.Folder((unit, Text("a", settings)), ("b", Text("b@N@", Routed)))}";

        var (exit, output, error) = await ProgramRun.OfAsync($"unitctl verify {arguments}");

        Assert.Equal(code, exit);
        (output + error).Says(words);
        _fleet.Expect(code, $"deploy --dry-run {arguments}").Says(words);
    }

    [Fact]
    public async Task Two_names_of_one_volume_are_an_error()
    {
        string folder = _fleet.Folder();
        _fleet.Write("a.container", "[Container]\nImage=a\nVolume=data:/a\nVolume=shop-data:/b\n");

        var (exit, output, error) = await ProgramRun.OfAsync($"unitctl verify --app shop {folder}");

        Assert.Equal(1, exit);
        (output + error).Says("get the same name shop-data");
    }

    [Fact]
    public async Task Two_names_that_become_one_volume_are_refused()
    {
        _fleet.Write("a.container", ContainerText("a", "data"));
        string file = _fleet.Write("b.container", ContainerText("b", "wiki-data", "MachineOf=a.service"));

        var (exit, _, error) = await ProgramRun.OfAsync($"unitctl verify --app wiki {Path.GetDirectoryName(file)}");

        Assert.Equal(1, exit);
        error.Says("get the same name wiki-data");
    }

    [Theory]
    [InlineData("true", 0)]
    [InlineData("false", 1)]
    public async Task A_calendar_that_only_systemd_refuses_is_no_error_if_fleet_fires_it(string once, int code)
    {
        string file = _fleet.Write("a.timer", $"[Timer]\nOnCalendar=*:*/5\n[X-Fleet]\nOnce={once}\n");

        var (exit, _, _) = await ProgramRun.OfAsync($"unitctl verify {file}");

        Assert.Equal(code, exit);
    }

    [Theory]
    [InlineData("Colour=red")]
    [InlineData("Port=auto\nRoute=http://a.test\nRouteCertificate=pem")]
    public async Task A_harmless_line_without_effect_fails_only_a_strict_verification(string line)
    {
        string file = _fleet.Files(("a", Text("sh", line)));

        var (lenient, _, _) = await ProgramRun.OfAsync($"unitctl verify {file}");
        var (strict, _, _) = await ProgramRun.OfAsync($"unitctl verify --strict {file}");

        Assert.Equal((0, 1), (lenient, strict));
    }

    [Theory]
    [InlineData("Surg=true")]
    [InlineData("Instances=2")]
    public async Task A_harmful_line_fails_each_verification(string line) =>
        Assert.Equal(1, (await ProgramRun.OfAsync($"unitctl verify {_fleet.Files(("a", Text("sh", line)))}")).Code);

    [Fact]
    public async Task What_a_cluster_may_have_is_no_error()
    {
        string folder = _fleet.Folder(("a", Text("elsewhere", $"{Routed}\nCredential=pw\nConnect=db:5432")));

        Assert.Equal(new(0, "", ""), await ProgramRun.OfAsync($"unitctl verify --app shop {folder}"));
    }

    [Theory]
    [InlineData(Routed)]
    [InlineData("[Service]\nType=oneshot")]
    public async Task Plain_files_that_a_release_has_passed_get_only_a_warning(string settings)
    {
        string files = _fleet.Files(("a", Text("sh", settings)), ("b", Text("sh", Routed)));

        var (exit, _, error) = await ProgramRun.OfAsync($"unitctl verify {files}");

        Assert.Equal(0, exit);
        error.Says("WARNING: 'fleetctl deploy' would refuse these files");
    }

    [Fact]
    public async Task An_invalid_count_is_an_error_that_submit_only_names()
    {
        string file = _fleet.Files(("a@", Text("sh", "Instances=two")));

        var (exit, _, _) = await ProgramRun.OfAsync($"unitctl verify {file}");

        Assert.Equal(1, exit);
        _fleet.Type($"submit {file}").Says("a@.service:6: Instances=two is not a number");
    }

    [Theory]
    [InlineData("", 1)]
    [InlineData("--app shop ", 1)]
    [InlineData("--app shop ", 0)]
    public async Task A_file_that_is_cut_off_inside_a_character_is_an_error(string options, int lostBytes)
    {
        string file = _fleet.Write("a.service", "");
        byte[] whole = Encoding.Unicode.GetBytes($"\uFEFF{Text("sh")}# more");
        await File.WriteAllBytesAsync(file, whole[..^lostBytes], TestContext.Current.CancellationToken);

        var (exit, _, _) = await ProgramRun.OfAsync($"unitctl verify {options}{file}");

        Assert.Equal(lostBytes > 0 ? 1 : 0, exit);
    }
}

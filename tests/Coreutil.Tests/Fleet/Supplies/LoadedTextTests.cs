using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Supplies;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Supplies;

/// <summary>The text that the unit manager gets for a unit with secrets, downloads or <c>Once=true</c>.</summary>
public sealed class LoadedTextTests
{
    private static readonly string _fetch = $"Fetch=http://files/app.tar.gz sha256:{new string('a', 64)}";

    [Fact]
    public void A_unit_without_these_settings_is_loaded_as_it_is()
    {
        const string Text = "[Service]\nExecStart=/bin/echo $FETCH_DIRECTORY\n\n[X-Fleet]\nOnce=false\nMoveAfterRestarts=3\n";

        Assert.Equal(Text, Load("a.service", Text));
        Assert.Equal(Text, LoadedText.SourceOf(Text));
    }

    [Theory]
    [InlineData("ExecStart=/bin/echo one \\\n  two")]
    [InlineData("ExecStart=/bin/echo '# |' |")]
    public void The_file_of_the_registry_comes_back_from_the_loaded_text(string line)
    {
        string text = new UnitFile(UnitText.Read($"[Service]\n{line}\n[X-Fleet]\nOnce=true\n")).Serialise();

        string loaded = Load("a.service", text);

        Assert.Equal(text, LoadedText.SourceOf(loaded));
        Assert.Single(UnitFileReader.Read(loaded).Options, placed => placed.Option.Name == "ExecStart");
    }

    [Theory]
    [InlineData("ExecStart", "${FETCH_DIRECTORY}/app $FETCH_DIRECTORY/a.js", "/cache/tree/app /cache/tree/a.js")]
    [InlineData("WorkingDirectory", "$FETCH_DIRECTORY", "/cache/tree")]
    [InlineData("ExecStart", "sh -c 'ls $$FETCH_DIRECTORY $FETCH_DIRECTORY_2'", "sh -c 'ls $$FETCH_DIRECTORY $FETCH_DIRECTORY_2'")]
    public void The_directory_of_the_downloads_can_stand_in_any_setting(string name, string value, string expected)
    {
        var file = Parse(Load("a.service", $"[Service]\n{name}={value}\n\n[X-Fleet]\n{_fetch}\n"));

        Assert.Equal(expected, file.Value("Service", name));
        Assert.Equal("FETCH_DIRECTORY=/cache/tree", file.Value("Service", "Environment"));
    }

    [Fact]
    public void A_job_is_a_oneshot_service_that_needs_its_permit()
    {
        var file = Parse(Load("a.service", "[Service]\nType=simple\nExecStart=/bin/true\n\n[X-Fleet]\nOnce=true\n"));

        Assert.Equal(("oneshot", "/state/100%%/a"), (file.Value("Service", "Type"), file.Value("Unit", "ConditionPathExists")));
    }

    [Theory]
    [InlineData("no", true)]
    [InlineData("on-failure", false)]
    public void A_run_uses_up_the_permit_unless_another_attempt_needs_it(string restart, bool isUsedUp)
    {
        var file = Parse(Load("a.service", $"[Service]\nRestart={restart}\nExecStart=/bin/true\n\n[X-Fleet]\nOnce=true\n"));

        Assert.Equal(isUsedUp, file.Values("Service", "ExecStartPre").Any());
    }

    [Fact]
    public void A_timer_with_claims_keeps_its_service_and_none_of_its_times()
    {
        var file = Parse(Load("a.timer", "[Timer]\nOnCalendar=daily\nPersistent=true\nUnit=b.service\n\n[X-Fleet]\nOnce=true\n"));

        Assert.Equal("[Timer]\nUnit=b.service\nOnActiveSec=100y\n", file.Serialise());
    }

    [Theory]
    [InlineData("RuntimeMaxSec=3", "3")]
    [InlineData("RuntimeMaxSec=3\nRuntimeMaxSec=soon", "3")]
    [InlineData("RuntimeMaxSec=3\nRuntimeMaxSec=infinity", null)]
    [InlineData("RuntimeMaxSec=1h\nTimeoutStartSec=5", "1h")]
    [InlineData("Type=oneshot\nRuntimeMaxSec=1h\nTimeoutStartSec=5", "5")]
    [InlineData("Type=oneshot\nRuntimeMaxSec=1h\nTimeoutStartSec=0", "1h")]
    public void A_job_keeps_the_limit_of_its_run(string lines, string? timeout) =>
        Assert.Equal(timeout, Parse(Load("a.service", $"[Service]\n{lines}\n[X-Fleet]\nOnce=true\n")).Value("Service", "TimeoutStartSec"));

    [Theory]
    [InlineData("ExecStart=$FETCH_DIRECTORY/app --amount 1", "-/cache/tree")]
    [InlineData("User=root\nReadOnlyPaths=", "-/cache/tree")]
    [InlineData("User=www-data", null)]
    [InlineData("ExecStart=$FETCH_DIRECTORY/rclone mount files: /mnt", null)]
    [InlineData("ExecStartPre=/bin/mount /data", null)]
    [InlineData("User=0", "-/cache/tree")]
    [InlineData("User=%i", "-/cache/tree")]
    [InlineData("Environment=MODE=mount", "-/cache/tree")]
    [InlineData("ExecStart=/usr/bin/podman run web\nExecStop=/bin/true", null)]
    public void Root_sees_the_downloads_read_only_unless_that_would_hide_its_mounts(string lines, string? paths) =>
        Assert.Equal(paths, ReadOnlyPathsOf($"[Service]\n{lines}\n[X-Fleet]\nOnce=true\n{_fetch} dir=app\n"));

    [Theory]
    [InlineData("")]
    [InlineData("\nMembersOnly=true")]
    [InlineData(" dir=app")]
    public void No_other_setting_decides_whether_the_downloads_are_read_only(string option) =>
        Assert.Equal("-/cache/tree", ReadOnlyPathsOf($"[Service]\nExecStart=/usr/bin/web\n[X-Fleet]\n{_fetch}{option}\n"));

    private static string? ReadOnlyPathsOf(string text) => Parse(Load("a.service", text)).Value("Service", "ReadOnlyPaths");

    private static UnitFile Parse(string text) => new(UnitText.Read(text));

    private static string Load(string name, string text)
    {
        var settings = ApplicationSettings.Read(name, Parse(text)).Settings;
        var paths = new UnitPaths([], settings.Fetches.IsEmpty ? null : "/cache/tree", "/state/100%/a") { CanProtectDownloads = true };
        return LoadedText.Of(text, settings, paths);
    }
}

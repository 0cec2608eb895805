using System.Formats.Tar;
using System.IO.Compression;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Shipping;
using Coreutil.Tests.Fleet.Quadlets;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Applets.Fleetctl.Shipping;

// docs/reference/fetch.md: what leaves the user's computer. The unit file lies in the directory "shop".
public sealed class PackedPathsTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("packed-").FullName;
    private readonly StringWriter _warnings = new();
    private readonly PackedPaths _paths;

    public PackedPathsTests()
    {
        _paths = new(EngineCommands.Silent with { Error = _warnings });
        Write("shop/out/app/run", "#!/bin/sh\n");
    }

    public void Dispose()
    {
        _paths.Dispose();
        _warnings.Dispose();
        Directory.Delete(_root, recursive: true);
    }

    [Theory]
    [InlineData("shop/out/app", "run")]
    [InlineData("shop/out", "run")]
    [InlineData("shop", "run")]
    [InlineData(".", "a.key run")]
    public void Each_fleetignore_from_the_unit_down_holds_for_a_shipped_subdirectory(string place, string shipped)
    {
        Write("shop/out/app/a.key");
        Write($"{place}/.fleetignore", "*.key");

        Assert.Equal(shipped, Pack());
    }

    [Theory]
    [InlineData("shop/out")]
    [InlineData("shop/out/app")]
    public void The_nearer_fleetignore_prevails(string place)
    {
        Write("shop/out/app/a.key");
        Write("shop/.fleetignore", "!*.key");
        Write($"{place}/.fleetignore", "*.key");

        Assert.Equal("run", Pack());
    }

    [Theory]
    [InlineData("#a", "#a", "#a run")]
    [InlineData("\\#a", "#a", "run")]
    [InlineData("a\\ ", "a ", "run")]
    [InlineData("a/b", "a", "a run")]
    [InlineData("**/a/key", "x/a/a/key", "run")]
    [InlineData("a/key", "x/a/key", "run x/a/key")]
    public void A_rule_leaves_out_exactly_what_git_would(string rule, string name, string shipped)
    {
        Write($"shop/out/app/{name}");
        Write("shop/out/app/.fleetignore", rule);

        Assert.Equal(shipped, Pack());
    }

    [Theory]
    [InlineData(".env.production", false)]
    [InlineData(".envrc", false)]
    [InlineData("prod.env~", false)]
    [InlineData("#prod.env#", false)]
    [InlineData(".prod.env.swp", false)]
    [InlineData("lib/.env", false)]
    [InlineData("lib/.git/config", false)]
    [InlineData(".gitkeep", true)]
    [InlineData("app.env.js", true)]
    [InlineData("._resource", true)]
    public void The_usual_places_of_secrets_stay_behind_at_any_depth(string name, bool isShipped)
    {
        Write($"shop/out/app/{name}");

        Assert.Equal(isShipped ? $"{name} run" : "run", Pack());
    }

    [Fact]
    public void A_unit_does_not_get_the_archive_that_was_packed_by_the_rules_of_another()
    {
        Write("shop/out/app/a.key");
        Write("shop/.fleetignore", "*.key");
        _paths.Pack(new([new("X-Fleet", "Fetch", "./app")]), $"{_root}/shop/out", TestContext.Current.CancellationToken);

        Assert.Equal("run", Pack());
    }

    [Fact]
    public void A_tree_of_which_only_directories_remain_is_refused()
    {
        Write("shop/out/app/lib/run");
        Write("shop/.fleetignore", "run");

        Assert.Matches("has no file to ship", Assert.Throws<FleetApiException>(() => Pack()).Message);
    }

    [Theory]
    [InlineData("./../other")]
    [InlineData("lib//../../other")]
    [InlineData("../app/run")]
    public void A_link_that_leaves_the_directory_on_its_way_is_refused(string target)
    {
        File.CreateSymbolicLink($"{_root}/shop/out/app/link", target);

        Assert.Matches("outside of the directory", Assert.Throws<FleetApiException>(() => Pack()).Message);
    }

    [Theory]
    [InlineData(UnixFileMode.None, ": 1, 2, 3, 4, 5, 6$")]
    [InlineData(UnixFileMode.GroupRead, "^$")]
    [InlineData(UnixFileMode.OtherRead, "^$")]
    public void The_refusal_names_all_files_that_only_their_owner_may_read(UnixFileMode ofOthers, string expected)
    {
        foreach (char name in "123456")
        {
            File.SetUnixFileMode(Write($"shop/out/app/{name}"), UnixFileMode.UserRead | ofOthers);
        }

        var file = new UnitFile(UnitText.Read("[X-Fleet]\nFetch=./out/app\n"));

        var unit = _paths.Judge(new("web.service", Write("shop/web.service"), file), TestContext.Current.CancellationToken);

        Assert.Matches(expected, unit.Harms.SingleOrDefault()?.Text ?? "");
    }

    [Fact]
    public void An_interpreter_in_the_project_gets_one_warning_for_all_instances()
    {
        Write("shop/out/app/run", $"#!{_root}/shop/.venv/bin/python\n");

        Pack("web@1.service");
        Pack("web@2.service");

        Assert.Matches("^Note: .* which a machine may lack.*$", _warnings.ToString());
    }

    [Fact]
    public void A_missing_program_is_refused_each_time_and_beside_a_sound_instance()
    {
        Pack("web@1.service");

        Assert.Throws<FleetApiException>(() => Pack("web@2.service", "missing"));
        Assert.Throws<FleetApiException>(() => Pack("web@2.service", "missing"));
    }

    [Fact]
    public void The_paths_of_a_linked_instance_begin_at_its_template()
    {
        File.CreateSymbolicLink($"{_root}/web@1.service", Write("shop/web@.service"));
        File.CreateSymbolicLink($"{_root}/web@2.service", "web@1.service");

        Assert.Equal($"{_root}/shop", UnitSource.DirectoryOf($"{_root}/web@2.service"));
        Assert.Equal(_root, UnitSource.DirectoryOf($"{_root}/removed.service"));
    }

    [Fact]
    public void A_large_program_for_macOS_gets_its_warning()
    {
        File.WriteAllBytes(Write("shop/out/app/tool"), [0xCF, 0xFA, 0xED, 0xFE, .. new byte[100_000]]);

        Pack();

        Assert.Matches("built for macOS.*: tool", _warnings.ToString());
    }

    [Fact]
    public void A_program_may_come_from_a_download_beside_the_upload()
    {
        Pack(program: "tools/java", more: $"Fetch=https://example.com/java.tgz sha256:{1:D64} dir=tools");

        Assert.Empty(_warnings.ToString());
    }

    [Fact]
    public void A_packing_that_fails_gives_no_archive() =>
        Assert.Throws<IOException>(() => Parcel.OfWritten("./app", _ => throw new IOException("changed"), EngineCommands.Silent));

    private string Write(string name, string content = "")
    {
        string path = Path.GetFullPath(name, _root);
        Disk.CreatePublic(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, content);
        File.SetUnixFileMode(path, Disk.Public);
        return path;
    }

    /// <summary>Returns the names of the files in the archive.</summary>
    private string Pack(string unit = "web.service", string program = "run", string more = "")
    {
        var file = new UnitFile(UnitText.Read($"[Service]\nExecStart=${{FETCH_DIRECTORY}}/{program}\n[X-Fleet]\nFetch=./out/app\n{more}"));
        _paths.PackToRun(unit, file, $"{_root}/shop", TestContext.Current.CancellationToken);

        var archive = _paths.Parcels.Last().Content;
        archive.Position = 0;
        using var reader = new TarReader(new GZipStream(archive, CompressionMode.Decompress, leaveOpen: true));
        var names = new List<string>();
        while (reader.GetNextEntry() is { } entry)
        {
            names.Add(entry.Name);
        }

        return string.Join(' ', names.Where(name => !name.EndsWith('/')));
    }
}

using System.Net;
using Coreutil.Supervisor.Loading;

namespace Coreutil.Tests.Supervisor.Loading;

// systemd.unit(5), UNIT FILE LOAD PATH and the paragraphs on drop-ins.
public sealed class UnitFilesTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;
    private readonly UnitFiles _files;

    public UnitFilesTests() => _files = new(new UnitdOptions { StateDirectory = _directory, UnitPath = [$"{_directory}/near", $"{_directory}/far"], Address = IPAddress.Loopback });

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void The_first_file_of_a_name_is_used_and_an_instance_falls_back_to_its_template()
    {
        Assert.Null(_files.Find("a@1.service"));
        foreach (string file in (string[])["far/a@.service", "near/a@.service", "far/a@1.service", "enabled/a@1.service", "units/a@1.service"])
        {
            Write(file);
            Assert.Equal(file, _files.Find("a@1.service")!.Text);
        }

        Assert.Equal("near/a@.service", _files.Find("a@2.service")!.Text);
    }

    // If two drop-ins have the same name, the one for fewer units is used, and then the one in the earlier directory.
    [Fact]
    public void Drop_ins_are_sorted_by_name_and_come_from_the_most_specific_place()
    {
        Write("far/a@.service");
        Write("near/service.d/10-a.conf");
        Write("far/a@.service.d/10-a.conf");
        Write("near/a@.service.d/20-b.conf");
        Write("far/a@1.service.d/20-b.conf");
        Write("near/a@1.service.d/30-c.conf");
        Write("far/a@1.service.d/30-c.conf");
        Write("near/service.d/40-d.conf");
        Write("far/a@1.service.d/05-e.conf");
        Write("far/a@1.service.d/note");
        Write("far/b.service.d/50-f.conf");

        Assert.Equal(
            ["far/a@1.service.d/05-e.conf", "far/a@.service.d/10-a.conf", "far/a@1.service.d/20-b.conf", "near/a@1.service.d/30-c.conf", "near/service.d/40-d.conf"],
            _files.Find("a@1.service")!.DropIns.Select(file => file.Text));
        Assert.Equal(["near/a@.service.d/20-b.conf"], _files.Find("a@2.service")!.DropIns.Select(file => file.Text).Except(_files.Find("a@1.service")!.DropIns.Select(file => file.Text)));
    }

    [Fact]
    public void A_target_has_the_links_from_all_directories()
    {
        Write("near/t.target");
        Write("near/t.target.wants/b.service");
        Write("far/t.target.wants/a.service");
        Write("far/t.target.wants/b.service");
        Write("far/t.target.requires/c.service");

        var found = _files.Find("t.target")!;

        Assert.Equal(["a.service", "b.service"], found.Wants);
        Assert.Equal(["c.service"], found.Requires);
        Assert.Equal(["t.target"], _files.Names());
    }

    // The init system of the host already runs these units. sysinit.target would mount file systems and clear /tmp a second time.
    [Fact]
    public void Unit_files_of_packages_are_found_but_not_enabled()
    {
        foreach (string file in (string[])["web.service", "sysinit.target", "multi-user.target.wants/web.service", "sysinit.target.wants/clear.service", "app.target.wants/web.service"])
        {
            Write($"packages/{file}");
        }

        var files = new UnitFiles(new() { StateDirectory = _directory, Address = IPAddress.Loopback, PackagePath = [Path.Combine(_directory, "packages")] });

        Assert.Equal(["web.service"], files.Names().ToArray());
        Assert.NotNull(files.Find("web.service"));
        Assert.Null(files.Find("sysinit.target"));
        Assert.Empty(files.LinkedInto("multi-user.target", "wants"));
        Assert.Equal(["web.service"], files.LinkedInto("app.target", "wants"));
    }

    // On a host with Debian's docker package and its own init system, a service that requires docker.service once started a second Docker.
    [Fact]
    public void The_package_unit_of_a_host_daemon_is_used_only_on_request()
    {
        Write("packages/docker.service");
        Write("packages/web.service");
        var options = new UnitdOptions { StateDirectory = _directory, Address = IPAddress.Loopback, PackagePath = [Path.Combine(_directory, "packages")] };
        var files = new UnitFiles(options);

        Assert.True(files.IsOfHost("docker.service"));
        Assert.False(files.IsOfHost("web.service"));
        Assert.False(new UnitFiles(options with { MainUnits = ["docker.service"] }).IsOfHost("docker.service"));
        Write("enabled/multi-user.target.wants/docker.service");
        Assert.False(files.IsOfHost("docker.service"));
        Write("units/etcd.service");
        Assert.False(files.IsOfHost("etcd.service"));
    }

    /// <summary>Writes a file that contains its own path.</summary>
    private void Write(string file)
    {
        Directory.CreateDirectory(Path.GetDirectoryName($"{_directory}/{file}")!);
        File.WriteAllText($"{_directory}/{file}", file);
    }
}

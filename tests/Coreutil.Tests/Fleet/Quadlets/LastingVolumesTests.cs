using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using static Coreutil.Tests.Fleet.Quadlets.EngineCommands;

namespace Coreutil.Tests.Fleet.Quadlets;

// docs/reference/container-files.md, "Volumes of the image".
public sealed class LastingVolumesTests : IDisposable
{
    private const string Keep = "[X-Fleet]\nImageVolumes=keep";

    private readonly string _directory = Directory.CreateTempSubdirectory("volumes-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    // Each letter is a load with that image, and a capital has "keep". Equal digits are the same volume.
    [Theory]
    [InlineData("aaba", "0010")]
    [InlineData("ABCA", "0000")]
    [InlineData("aBC", "000")]
    [InlineData("abaB", "0100")]
    [InlineData("AbBA", "0111")]
    [InlineData("AbCbA", "01110")]
    [InlineData("AabAC", "00100")]
    public void A_unit_keeps_its_volume_until_another_image_comes_without_keep(string loads, string expected)
    {
        string[] names =
            [.. loads.Select(one => Choose($"Image={char.ToLowerInvariant(one)}\n{(char.IsUpper(one) ? Keep : "")}").Single())];

        Assert.Equal(expected, string.Concat(names.Select(name => names.Distinct().ToList().IndexOf(name))));
    }

    [Fact]
    public void Each_instance_has_its_own_volume_under_a_name_that_never_changes()
    {
        Assert.Equal(["fleet-volume_web-1-data_52726895:/data"], Choose(Keep));
        Assert.NotEqual(Choose(Keep), Choose(Keep, "web@2.service"));
        Assert.NotEqual(Choose(Keep), Choose(Keep, "web-1.service"));
    }

    [Fact]
    public void A_stand_in_shares_the_volume_and_its_failure_changes_nothing()
    {
        const string Mark = $"[X-Surge]\nUnit=web@1-surge.service\nDeployment=1\nFor={Unit}";
        string[] present = Choose("");

        Assert.NotEqual(present, Choose($"Image=bad\n{Mark}", "web@1-surge.service"));
        Assert.Equal(present, Choose($"Image=good\n{Keep}\n{Mark}", "web@1-surge.service"));
        Assert.Equal(present, Choose($"Image=good\n{Keep}"));
    }

    [Theory]
    [InlineData("Volume=own:/data/", false)]
    [InlineData("Volume=own:${PLACE}", false)]
    [InlineData("Tmpfs=/data:size=1m", false)]
    [InlineData("PodmanArgs=--tmpfs /data", false)]
    [InlineData("[X-Fleet]\nOnce=true", false)]
    [InlineData("[X-Fleet]\nImageVolumes=discard", true)]
    [InlineData("[X-Fleet]\nOnce=true\nImageVolumes=discard", true)]
    [InlineData("PodmanArgs=--image-volume=ignore", false)]
    [InlineData("PodmanArgs=--tmpfs=/data:size=1m", false)]
    [InlineData("[X-Fleet]\nOnce=true\nImageVolumes=keep", false)]
    public void Other_paths_get_no_lasting_volume_and_only_discard_deletes(string lines, bool deletes)
    {
        Assert.Empty(Choose(lines));
        Assert.Equal(deletes, Load(Stored(lines), ContainerEngine.Docker).Contains("--volumes", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("Volume=own:/data/sub\nTmpfs=/dat", "/data /tmp")]
    [InlineData("PodmanArgs=--workdir /data", "/data /tmp")]
    [InlineData("ReadOnly=true", "/data")]
    [InlineData("Volume=own:/srv/${PLACE}\nVolume=more:/./tmp", "/data")]
    public void A_declared_path_needs_a_volume_unless_the_file_mounts_that_very_path(string lines, string expected)
    {
        string[] declared = ["/data", "/data/", "/tmp", "relative", "/a:b", "/$HOME"];

        Assert.Equal(expected.Split(' '), ImageVolumes.FindUnmounted(SettingsOf(lines).Container!, declared));
    }

    [Fact]
    public void Similar_paths_of_one_unit_keep_their_own_volumes()
    {
        var volumes = new LastingVolumes($"{_directory}/new");
        string[] first = volumes.Choose(Unit, SettingsOf(""), ["/a/b", "/a-b"]);

        string[] second = volumes.Choose(Unit, SettingsOf($"Image=web:2\n{Keep}"), ["/a/b", "/a-b"]);

        Assert.NotEqual(first[0].Split(':')[0], first[1].Split(':')[0]);
        Assert.Equal(first, second);
    }

    private string[] Choose(string lines, string unit = Unit) =>
        new LastingVolumes(_directory).Choose(unit, ApplicationSettings.Read(unit, Stored(lines)).Settings, ["/data/"]);
}

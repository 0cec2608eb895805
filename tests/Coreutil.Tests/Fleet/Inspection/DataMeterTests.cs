using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Tests.Fleet.Inspection;

// docs/reference/data.md, "The record".
public sealed class DataMeterTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("data").FullName;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    // With DynamicUser=, the state directory itself is a link.
    [Theory]
    [InlineData("private", 7L)]
    [InlineData("link", 7L)]
    [InlineData("private/.hidden", 3L)]
    [InlineData("missing", null)]
    public async Task The_size_has_all_files_and_nothing_behind_an_inner_link(string name, long? expected)
    {
        var cancel = TestContext.Current.CancellationToken;
        Directory.CreateDirectory($"{_root}/private/sub");
        await File.WriteAllTextAsync($"{_root}/private/.hidden", "123", cancel);
        await File.WriteAllTextAsync($"{_root}/private/sub/file", "1234", cancel);
        Directory.CreateSymbolicLink($"{_root}/private/loop", _root);
        Directory.CreateSymbolicLink($"{_root}/link", "private");

        Assert.Equal(expected, await new DataMeter(() => null).MeasureAsync(new(DataKind.Path, $"{_root}/{name}"), cancel));
    }

    [Theory]
    [InlineData("full", true)]
    [InlineData("full/.hidden", true)]
    [InlineData("empty", false)]
    [InlineData("missing", false)]
    public async Task Any_file_counts_as_data(string name, bool expected)
    {
        CreateFullAndEmpty();

        Assert.Equal(expected, await new DataMeter(() => null).HasFilesAsync(new(DataKind.Path, $"{_root}/{name}"), Cancel));
    }

    // The name leads out of /var/lib, so that the test writes nothing there.
    [Theory]
    [InlineData("full", true)]
    [InlineData("empty", false)]
    [InlineData("missing", false)]
    public async Task Only_root_can_tell_whether_a_state_directory_has_files(string name, bool hasFiles)
    {
        CreateFullAndEmpty();
        var place = new DataPlace(DataKind.StateDirectory, Path.GetRelativePath("/var/lib", $"{_root}/{name}"));

        Assert.Equal(Environment.IsPrivilegedProcess ? hasFiles : null, await new DataMeter(() => null).HasFilesAsync(place, Cancel));
    }

    [Theory]
    [InlineData("full", true)]
    [InlineData("empty", false)]
    [InlineData("missing", false)]
    [InlineData("broken", null)]
    public async Task A_volume_counts_as_empty_only_if_its_engine_has_answered(string volume, bool? expected)
    {
        CreateFullAndEmpty();
        string script = $@"if [ $2 = ls ]; then printf 'full\nempty\nbroken\n'; else ls -d {_root}/$6; fi";
        var meter = new DataMeter(() => new(ContainerEngine.Docker, ["/bin/sh", "-c", script, "engine"]));

        Assert.Equal(expected, await meter.HasFilesAsync(new(DataKind.Volume, volume), Cancel));
    }

    [Fact]
    public async Task Without_an_engine_a_volume_does_not_count_as_empty() =>
        Assert.Null(await new DataMeter(() => null).HasFilesAsync(new(DataKind.Volume, "rows"), Cancel));

    private void CreateFullAndEmpty()
    {
        Directory.CreateDirectory($"{_root}/empty");
        Directory.CreateDirectory($"{_root}/full");
        File.WriteAllText($"{_root}/full/.hidden", "");
    }
}

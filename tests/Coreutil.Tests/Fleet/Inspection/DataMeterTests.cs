using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Tests.Fleet.Inspection;

// docs/reference/data.md, "The record".
public sealed class DataMeterTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("data").FullName;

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
}

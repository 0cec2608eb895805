using System.Text;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Tests.Fleet.Quadlets;

// The image has the layers 1, 2, 1 and 3. ImageLayerTests tries the archives on real engines.
public sealed class ImageLoadTests : IUploadSource, IDisposable
{
    private static readonly PinnedImage _image = new(ImageName.Parse("web")!) { Uploads = [.. "c1213".Select(one => new string(one, 64))] };
    private readonly string _directory = Directory.CreateTempSubdirectory("load").FullName;
    private string _fetched = "";
    private bool _hasLayers = true;
    private bool _listsPart = true;

    private string Changes => string.Join(' ', File.ReadAllLines($"{_directory}/calls").Where(call => call is "load" or "tag" or "rmi"));

    [Theory]
    [InlineData("1 2 1 4", "3")]
    [InlineData("1 2 1 3", "")]
    [InlineData(@"1 5\n1 2 1\n6", "3")]
    [InlineData("1 2", "13")]
    [InlineData("4 2 1 3", "123")]
    public async Task Only_a_layer_on_top_of_the_same_layers_is_left_out(string present, string fetched)
    {
        await LoadAsync(present);

        Assert.Equal(fetched, _fetched);
        Assert.Equal(fetched == "123" ? "load" : "load tag rmi", Changes);
    }

    [Theory]
    [InlineData("! tar -t | grep present", "amd64")]
    [InlineData("cat >/dev/null", "")]
    public async Task A_part_that_is_refused_or_stays_incomplete_gets_no_tag_and_the_whole_image_follows(string load, string architecture)
    {
        await LoadAsync("1 2 1", load, architecture);

        Assert.Equal(("3123", "load rmi load"), (_fetched, Changes));
    }

    [Fact]
    public async Task A_part_that_Docker_does_not_list_is_incomplete()
    {
        _listsPart = false;

        await LoadAsync("1 2 1");
        Assert.Equal("load rmi load", Changes);
    }

    [Theory]
    [InlineData("echo no space left >&2; exit 1", true, "Docker says \"no space left\"")]
    [InlineData("cat >/dev/null; echo unexpected EOF >&2; exit 1", false, "no member has it")]
    public async Task A_failed_load_names_its_first_cause(string load, bool hasLayers, string cause)
    {
        _hasLayers = hasLayers;

        var failure = await Assert.ThrowsAsync<FetchException>(() => LoadAsync("1 2 1", load));
        Assert.Contains(cause, failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_part_gets_the_tag_of_the_unit_only_after_its_check()
    {
        await LoadAsync("1 2 1", $"tar -xC {_directory} manifest.json");

        Assert.Contains($"\"{_image.OwnTag}-partial\"", File.ReadAllText($"{_directory}/manifest.json"), StringComparison.Ordinal);
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    Task<long> IUploadSource.ReadLengthAsync(FetchItem item, CancellationToken cancel) => Task.FromResult(1L);

    Task IUploadSource.DownloadAsync(FetchItem item, Stream file, CancellationToken cancel)
    {
        if (item.Sha256 == _image.Uploads[0])
        {
            return file.WriteAsync(Encoding.UTF8.GetBytes("""{ "rootfs": { "diff_ids": ["1", "2", "1", "3"] } }"""), cancel).AsTask();
        }

        _fetched += _hasLayers ? item.Sha256[0] : throw new FetchException("no member has it", isFinal: false);
        return file.WriteAsync(new byte[1 << 20], cancel).AsTask();
    }

    private Task LoadAsync(string present, string load = "cat >/dev/null", string architecture = "amd64")
    {
        string engine = $$"""
            echo $0 >>{{_directory}}/calls
            case "$0 $*" in
              images*) echo {{PinnedImage.OwnPrefix}}web:old; echo {{(_listsPart ? $"{_image.OwnTag}-partial" : "")}} ;;
              *RootFS*) printf '{{present}}\n' ;;
              image*) echo '[{ "Architecture": "{{architecture}}" }]' ;;
              load*) {{load}} ;;
            esac
            """;
        var client = new EngineClient(ContainerEngine.Docker, ["sh", "-c", engine]);
        return new ImageLoad(_directory, this).RunAsync(client, _image, _image.OwnTag, TestContext.Current.CancellationToken);
    }
}

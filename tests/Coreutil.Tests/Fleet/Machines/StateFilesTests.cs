using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Migrations.Data;

namespace Coreutil.Tests.Fleet.Machines;

// A damaged state directory does not keep fleetd from starting.
public sealed class StateFilesTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("state").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void A_disk_whose_ID_cannot_be_written_has_none()
    {
        Directory.CreateDirectory($"{_directory}/disk-id");

        Assert.Null(LocalDisk.Read(_directory));
        Assert.Null(LocalDisk.ReadFirstUse(_directory));
    }

    [Fact]
    public void A_damaged_ID_is_not_taken_for_another_disk()
    {
        File.WriteAllText($"{_directory}/disk-id", "\0\0\0");

        Assert.Null(LocalDisk.Read(_directory));
    }

    [Fact]
    public void A_damaged_line_hides_no_other_volume()
    {
        File.WriteAllText($"{_directory}/data-of", "damaged\ndata 2026-01-01T00:00:00Z\n");

        Assert.Equal(["data"], LoadedVolumes.Read(_directory).Keys);
    }
}

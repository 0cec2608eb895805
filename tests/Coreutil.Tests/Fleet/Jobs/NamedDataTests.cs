using Coreutil.Fleet.Jobs;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Jobs;

// docs/reference/data.md: the data that a file names.
public sealed class NamedDataTests
{
    [Theory]
    [InlineData("Volume=data:/a\nVolume=/srv/files/:/b", "volume:data path:/srv/files")]
    [InlineData("Volume=data:/a:ro\nVolume=/anonymous\nVolume=./shipped:/b", "")]
    [InlineData("Volume=/:/host\nVolume=/run/a.sock:/a\nVolume=${DIR}:/b", "")]
    [InlineData("[Service]\nStateDirectory=db/wal db db2", "state:db state:db2")]
    [InlineData("[Service]\nStateDirectory=db:link .", "state:db")]
    public void A_backup_has_each_lasting_place_that_the_unit_writes_once(string lines, string places)
    {
        var written = NamedData.WrittenPlaces(Unit("db", Container(lines)).Requirements.Data);

        Assert.Equal(places, string.Join(' ', written.Select(place => place.Key)));
    }

    [Theory]
    [InlineData("path:/srv/a:b")]
    [InlineData("unit:db.service")]
    public void A_key_is_read_as_the_same_place(string key) => Assert.Equal(key, DataPlace.Parse(key).Key);

    [Fact]
    public void A_volume_and_a_directory_of_one_name_are_different_data() =>
        Assert.False(DataPlace.Parse("volume:db").Overlaps(DataPlace.Parse("state:db")));
}

# Temporary files for the tests of the disk modules.
package TestFile;

use strict;
use warnings;
use Exporter qw(import);
use File::Temp qw(tempfile);
use Agent::Files qw(pread pwrite);

our @EXPORT_OK = qw(content_of file_with);

sub file_with {
  my ($content) = @_;
  my $handle = tempfile();
  pwrite($handle, 0, $content);
  return $handle;
}

sub content_of {
  my ($handle) = @_;
  return pread($handle, 0, -s $handle || 0);
}

1;

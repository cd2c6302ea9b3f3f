# cmake -DSHARE=FOLDER -P example_data.cmake: puts the data of the examples and tests into FOLDER, at
# the paths that they have below Debian's /usr/share. Debian's packages serve only as archives, so
# this needs neither Debian nor root. The variable PARAJOULE_DEBIAN_MIRROR names another mirror.
cmake_minimum_required(VERSION 3.20)

set(mirrors $ENV{PARAJOULE_DEBIAN_MIRROR})
if(NOT mirrors)
  set(mirrors http://deb.debian.org/debian http://archive.debian.org/debian)
endif()

function(download package sha256 file)
  foreach(mirror IN LISTS mirrors)
    file(DOWNLOAD ${mirror}/pool/main/${package} ${file} STATUS status INACTIVITY_TIMEOUT 60)
    list(POP_FRONT status failed why)
    if(NOT failed)
      file(SHA256 ${file} found)
      if(found STREQUAL sha256)
        return()
      endif()
      set(why "wrong checksum")
    endif()
    string(APPEND reasons " ${mirror}/pool/main/${package}: ${why};")
  endforeach()
  message(FATAL_ERROR "${reasons} set PARAJOULE_DEBIAN_MIRROR to the URL of a mirror of Debian 12")
endfunction()

function(data folder package sha256)
  set(work ${SHARE}/parajoule-data/${sha256})
  if(EXISTS ${work}.done AND EXISTS ${SHARE}/${folder})
    return()
  endif()
  cmake_path(GET package FILENAME name)
  message("install: the data of ${name}")
  download(${package} ${sha256} ${work}/${name})
  file(ARCHIVE_EXTRACT INPUT ${work}/${name} DESTINATION ${work})
  file(ARCHIVE_EXTRACT INPUT ${work}/data.tar.xz DESTINATION ${work} PATTERNS ./usr/share/${folder})
  file(COPY ${work}/usr/share/${folder}/ DESTINATION ${SHARE}/${folder})
  file(REMOVE_RECURSE ${work})
  file(TOUCH ${work}.done)
endfunction()

data(datasets/fashion-mnist
  d/dataset-fashion-mnist/dataset-fashion-mnist_0.0~git20200523.55506a9-1_all.deb
  39e172fe32dd318ebb3e512220c3beea2fa47d7e20bab348fb4e0922d6beefc0)
data(ncarg/data/cdf n/ncl/libncarg-data_6.6.2.dfsg.1-1_all.deb
  52b4f825c6ab75d8f324185b96defab7a2b746ab15850a047198ee3f6da3bb3d)
data(ferret-vis/data f/ferret-vis/ferret-datasets_7.6.0-5_all.deb
  e5770222647ebfe2ab77b845e07a7e05cb6fed7b12dec9ae287a1f8046031744)
data(games/fortunes f/fortune-mod/fortunes_1.99.1-7.3_all.deb
  41d0551dc0ff52f875a2ecef7c39da2f672ab468c37e170119f7e0245a9d63c5)
data(games/fortunes f/fortune-mod/fortunes-min_1.99.1-7.3_all.deb
  9eed5b45064e41133dae0967cf3a17588ad77c014fcc7bf1527fa3ea48e44d07)
